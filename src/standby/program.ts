import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { compileFunction } from 'node:vm';

/** A CommonJS module's code, as Node calls it. */
type Code = (
  exports: unknown,
  require: (name: string) => unknown,
  module: { exports: unknown },
  filename: string,
  dirname: string,
) => void;

/** A compiled file. */
interface Compiled {
  readonly code: Code;
  readonly path: string;
  /** The files that it has loaded so far, by the names that it uses. */
  readonly required: Map<string, Compiled>;
}

/**
 * A plugin's file with the modules that it loads. Each is compiled once, but evaluated again for each call. So no call
 * sees module variables of another call.
 */
export class Program {
  readonly #files = new Map<string, Compiled>();
  readonly #main: Compiled;
  readonly #require: NodeJS.Require;

  /** @throws SyntaxError if the plugin's file is damaged. */
  constructor(bundle: string) {
    this.#require = createRequire(bundle);
    this.#main = this.#compile(bundle);
  }

  /** Runs the plugin, as Node does at its start. */
  run(): void {
    this.#evaluate(this.#main, new Map());
  }

  #evaluate(file: Compiled, loaded: Map<Compiled, { exports: unknown }>): unknown {
    const found = loaded.get(file);
    if (found !== undefined) return found.exports;
    const [module, folder] = [{ exports: {} }, dirname(file.path)];
    loaded.set(file, module);
    const load = (name: string): unknown => {
      if (!name.startsWith('./')) return process.getBuiltinModule(name) ?? this.#require(name);
      const other = file.required.get(name) ?? this.#compile(join(folder, name));
      file.required.set(name, other);
      return this.#evaluate(other, loaded);
    };
    file.code(module.exports, load, module, file.path, folder);
    return module.exports;
  }

  #compile(path: string): Compiled {
    const parameters = ['exports', 'require', 'module', '__filename', '__dirname'];
    const file = this.#files.get(path) ?? {
      code: compileFunction(readFileSync(path, 'utf8'), parameters, { filename: path }) as Code,
      path,
      required: new Map(),
    };
    this.#files.set(path, file);
    return file;
  }
}
