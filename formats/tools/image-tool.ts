import { flushLun, preload } from '../../src/commands/preload.ts';
import type { CommandError, CommandOptions, CommandResult } from '../../src/commands/run.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { noSpace } from '../../src/storage-errors.ts';

/** A command that makes and changes images. */
export interface ImageTool {
  readonly command: string;
  /** The error message if it is not installed. */
  readonly missing: string;
  /** Whether the command failed because the filesystem is full. */
  isFull(error: CommandError): boolean;
}

/** `ToolMissing`. */
export function toolMissing({ missing }: ImageTool): PluginError {
  return new PluginError('ToolMissing', missing);
}

/**
 * Runs a command on an image.
 *
 * @param file the image, for messages.
 * @throws PluginError `ToolMissing`, `VolumeTooBig`, `ImageToolFailed`; NumberedError `NoSpace`.
 */
export async function runImageTool(
  tool: ImageTool,
  args: readonly string[],
  file: string,
  options: CommandOptions,
): Promise<CommandResult> {
  const { CommandError: Failure, run } = await import('../../src/commands/run.ts');
  try {
    return await run(tool.command, args, {
      ...options,
      environment: { ...preload(flushLun), ...options.environment },
    });
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    if (error.message.includes('is not installed')) throw toolMissing(tool);
    if (tool.isFull(error)) throw noSpace(`the image ${file}`, file, error);
    if (error.stderr.includes('File too large')) {
      throw new PluginError(
        'VolumeTooBig',
        `The image ${file} would exceed the maximum file size of the filesystem.`,
        { cause: error },
      );
    }
    throw new PluginError('ImageToolFailed', `A command failed for the image ${file}: ${error.message}`, {
      cause: error,
    });
  }
}
