import type { FollowUp } from '../../../../core/ports/consumers.js';
import { quoted } from '../../../shell/invocation.js';
import { type HostContext, runForLines } from './host-context.js';

const script = `for path in "$1".rollgate-kept-* "$(readlink -m "$1")".rollgate-kept-*; do
  [ ! -e "$path" ] || readlink -f "$path"; done`;

/** Returns a task for each directory in which keep-files.sh has kept files, in this run or an earlier one. */
export async function listKeptFiles(hostCtx: HostContext): Promise<FollowUp[]> {
  const paths = await runForLines(hostCtx, 'list the kept files', { script, args: [hostCtx.dataDir] });
  return [...new Set(paths)].map((path) => ({
    what: `Review the files in ${path} on ${hostCtx.id}, which rollgate did not recognize and did not delete`,
    command: `ls -lAR ${quoted(path)}`,
  }));
}
