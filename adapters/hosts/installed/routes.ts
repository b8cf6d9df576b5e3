import type { QuickackResult, QuickackRequest } from '../../../core/index.js';
import { outputLines } from '../../shell/output.js';
import { armWatchdog } from '../../shell/watchdog.js';
import { loadScript } from '../../shell/load-script.js';
import { sha256Hex } from '../artifact-digest.js';
import type { InstalledNode } from './node.js';
import { requireSuccess, unknownHost } from './errors.js';

const findScript = loadScript(import.meta.url, './find-slow-routes.sh');
const enableScript = loadScript(import.meta.url, './enable-quickack.sh');
const restoreScript = loadScript(import.meta.url, './restore-routes.sh');

const notPermittedCode = 77;

/**
 * Temporarily disables delayed TCP acknowledgments on the routes to `peers`, to shorten a switchover. The
 * watchdog that restores the routes is armed first, so they are restored even if every worker fails. The
 * result `borrowed` means that routes were changed.
 */
export async function enableQuickack(
  host: InstalledNode,
  { program: processName, peers, forMs }: QuickackRequest,
): Promise<QuickackResult> {
  // The script prints one address for each route to change, and nothing unless `processName` runs on the
  // host.
  const result = await host.asLogin(findScript, [processName, ...peers]);
  if (result.code === notPermittedCode) return 'not-permitted';
  const addresses = outputLines(requireSuccess(host, 'read the routing table', result).stdout);
  if (addresses.length === 0) return 'not-needed';
  // An armed watchdog keeps its original arguments, so each set of addresses needs its own name.
  const name = `routes-${sha256Hex(addresses.join()).slice(0, 8)}`;
  // The watchdog is never canceled, and fires after `forMs`.
  const watchdog = { name, afterMs: forMs, script: restoreScript, args: addresses };
  if (!(await armWatchdog((script, args) => host.asLogin(script, args), watchdog, host.ctx)))
    throw unknownHost(
      host.node,
      'cannot change network routes while the watchdog is restoring their original settings',
    );
  await host.query('change the network routes', enableScript, [name, ...addresses]);
  return 'borrowed';
}
