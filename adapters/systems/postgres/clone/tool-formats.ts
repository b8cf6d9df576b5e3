import { listed, type Obstacle } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import { type HostContext, runForLines } from './host-context.js';

const toolScript = loadScript(import.meta.url, './tool-formats.sh');

/** Tries the output of `pg_controldata`, and with `readsWal` also a WAL page header and the output of `pg_waldump`. */
export async function toolFormatObstacles(
  hostCtx: HostContext,
  { bin, readsWal }: { readonly bin: string; readonly readsWal: boolean },
): Promise<Obstacle[]> {
  const unknown = await runForLines(hostCtx, 'check the output of the PostgreSQL tools', {
    script: toolScript,
    args: [hostCtx.dataDir, bin, String(readsWal)],
  });
  if (unknown.length === 0) return [];
  return [
    {
      code: 'FORMAT_UNKNOWN',
      node: hostCtx.id,
      message: `could not parse these formats on ${hostCtx.id}: ${listed(unknown, 3)}`,
      remedy: `Check that the tools are installed in ${bin} and have the server's version. If they do, use a rollgate release that supports that version.`,
    },
  ];
}
