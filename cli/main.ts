/** The command line `gfs2-sr`: `node <bundle> gfs2-sr [command] [argument...]`. */

import { existsSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import packageJson from '../package.json' with { type: 'json' };
import { carriedPackages } from '../src/commands/find-command.ts';
import { hostPaths } from '../src/host-paths.ts';
import { requireOwnFolder } from '../src/own-folder.ts';
import { posix } from '../src/posix/index.ts';
import { listFrames } from '../src/smapi/backtrace.ts';
import { messageOf } from '../src/text/error-message.ts';
import { nameCharacter } from '../src/typed-text.ts';
import { installedVersion } from '../src/version.ts';
import { findCommand, guess, listCommands, type NamedCommand } from './command/find.ts';
import { UsageError } from './command/index.ts';
import { Output } from './command/output.ts';
import { openTerminal } from './command/terminal.ts';
import { readTypedWords } from './command/typed-words.ts';
import { commands, generalOptions, overview } from './commands.ts';
import { isSrName } from './sr/find.ts';
import type { Terminal } from './text/terminal.ts';

/** Returns the exit code: 0, 1 if the command failed, or 2 for an invalid command line. */
async function main(given: readonly string[], terminal: Terminal): Promise<number> {
  let words: readonly string[];
  try {
    words = readTypedWords(given, (name) => isSrName(name) || existsSync(name));
  } catch (error) {
    terminal.note(`gfs2-sr: ${(error as Error).message}`);
    return 2;
  }
  if (words[0] === 'help' || words.includes('--help') || words.includes('-h')) {
    return await help(words[0] === 'help' ? words.slice(1) : words, terminal);
  }
  if (words.length === 1 && words[0] === '--version') {
    for (const line of [`${packageJson.name} ${installedVersion()}`, ...carriedPackages()])
      terminal.print(line);
    return 0;
  }
  const found = words.every((word) => word.startsWith('-')) ? overview : findCommand(commands, words);
  return found === undefined ? await refuse(words, terminal) : await run(found, words, terminal);
}

async function run(
  [name, command]: NamedCommand,
  words: readonly string[],
  terminal: Terminal,
): Promise<number> {
  const called = `gfs2-sr ${name}`.trimEnd();
  try {
    requireOwnFolder(hostPaths.run);
    await command.run(name === '' ? words : words.slice(name.split(' ').length), terminal);
    return 0;
  } catch (error) {
    const sentence = messageOf(error);
    if (error instanceof UsageError) {
      terminal.note(`${called}: ${sentence}; write: ${called} ${command.usage}`.trimEnd());
      return 2;
    }
    // Only a fault of the program throws these.
    const isBug = error instanceof TypeError || error instanceof ReferenceError;
    const frames = isBug ? listFrames(error).map(({ file, line }) => `  at ${file}:${line}`) : [];
    for (const line of [`${called}: ${sentence}`, ...frames]) terminal.note(line);
    return 1;
  }
}

async function help(words: readonly string[], terminal: Terminal): Promise<number> {
  const { describeAll, describeCommand, describeCommands } = await import('./command/help.ts');
  const asked = words.filter((word) => !word.startsWith('-'));
  const found = findCommand(commands, asked);
  const several = listCommands(commands, asked);
  if (asked.length > 0 && found === undefined && several.length === 0) return await refuse(asked, terminal);
  const lines =
    asked.length === 0
      ? describeAll(commands, generalOptions, terminal)
      : found === undefined
        ? describeCommands(several, terminal)
        : describeCommand(found, terminal);
  for (const line of lines) terminal.print(line);
  return 0;
}

/** Suggests commands for an unknown or incomplete one. */
async function refuse(words: readonly string[], { note, width, paint }: Terminal): Promise<number> {
  const { describeCommands } = await import('./command/help.ts');
  const named = words.filter((word) => !word.startsWith('-'));
  const typed = words.join(' ');
  const invisible = /[^\S ]|\p{C}/u.exec(typed);
  if (invisible !== null) {
    note(
      `gfs2-sr: there is no command ${JSON.stringify(typed)}; it has ${nameCharacter(typed, invisible.index)}`,
    );
    return 2;
  }
  const meant = guess(commands, named);
  const following = listCommands(commands, named.slice(0, 1));
  if (listCommands(commands, named).length > 0) note(`gfs2-sr ${typed}: one of these must follow:`);
  else if (meant !== undefined) {
    note(`gfs2-sr: there is no command "${typed}"; did you mean: gfs2-sr ${meant}`);
    return 2;
  } else
    note(
      `gfs2-sr: there is no command "${typed}"; ${following.length > 0 ? 'there are:' : 'see gfs2-sr --help'}`,
    );
  for (const line of describeCommands(following, { width, paint })) note(line);
  return 2;
}

if (isMainThread) {
  // The exit code if the command ends before its result is known.
  process.exitCode = 1;
  // Programs that a command starts may run for long, and must not keep its files open.
  posix().closeOnExec();
  const output = new Output(process.stdout, process.stderr);
  // Exit at once, because a thread may still hang.
  void main(process.argv.slice(3), openTerminal())
    .then((code) => output.end(code))
    .then((code) => process.exit(code));
} else {
  void import('./queries/thread.ts').then(({ answerQuestions }) => answerQuestions());
}
