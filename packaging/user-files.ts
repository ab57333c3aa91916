import { commands, generalOptions, overview } from '../cli/commands.ts';
import { formCompletion } from './completion.ts';
import { formManual } from './manual.ts';
import { packageVersion } from './version.ts';

/** The manual and the completion of the command line, by their paths below `/usr/share`. */
export const userFiles: Readonly<Record<string, string>> = {
  'man/man8/gfs2-sr.8': formManual(commands, overview, generalOptions, packageVersion),
  'bash-completion/completions/gfs2-sr': formCompletion(commands, overview, Object.keys(generalOptions)),
};
