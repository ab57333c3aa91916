/**
 * The fence agent `gfs2-sr-fence-ipmi`, for dlm.conf and for tests by hand. Reads lines `key=value` from standard input. Exit
 * code 0 means success. `action=status` exits with 0 for on and 2 for off, like fence-agents.
 */

import { text } from 'node:stream/consumers';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { fence, parseRequest } from './ipmi.ts';
import { runAgent } from './run-agent.ts';

async function main(): Promise<number> {
  try {
    const request = parseRequest(await text(process.stdin));
    const isOn = await fence(request);
    const said = `the chassis behind ${request.ip} ${request.action === 'status' ? 'is' : 'was seen to be off, and is'} ${isOn ? 'on' : 'off'}`;
    process.stdout.write(`${said}\n`);
    log('info', `gfs2-sr-fence-ipmi: ${said}`);
    return request.action === 'status' && !isOn ? 2 : 0;
  } catch (error) {
    const sentence = messageOf(error);
    process.stderr.write(`gfs2-sr-fence-ipmi: ${sentence}\n`);
    log('error', `gfs2-sr-fence-ipmi: ${sentence}`);
    return 1;
  }
}

void runAgent(main);
