import {
  type ClusterSpec,
  type NodeId,
  RollgateError,
  type SettingsFacet,
} from '../../../../../core/index.js';
import type { OverrideRequest } from '../../../../../core/view.js';
import { waitUntil } from '../../../../util/poll.js';
import type { Sessions } from '../../server/sessions.js';
import { monitorsUpstream, readDaemon, readDaemons } from './daemon.js';
import { findRepmgr } from './metadata.js';

/*
 * repmgrd is paused during a switchover, as by `repmgr service pause`. The run treats the pause as an overridden setting, so it
 * records the compensation first and restores it on every outcome.
 */

const pauseSetting = 'repmgrd_paused';

/** With repmgr's defaults, a daemon that has lost a server reconnects every 10 s. */
const noticeLimits = { timeoutMs: 90_000, pollMs: 250 };

/**
 * Returns the overrides that pause repmgrd. A daemon that an operator has paused stays paused. A stopped
 * daemon is paused too, because it may start at any time.
 */
export async function pauseRequests(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: NodeId,
): Promise<OverrideRequest[]> {
  const repmgr = await findRepmgr(sessions, cluster, primary);
  return (repmgr ? await readDaemons(sessions, repmgr) : [])
    .filter(({ paused }) => paused === false)
    .map(({ node }) => ({ node, setting: pauseSetting, value: 'on', restoreBy: 'repmgr service unpause' }));
}

/**
 * Adds the pseudo-setting `repmgrd_paused` to the interface that reads and writes server settings. Unpausing
 * waits until the daemon monitors the upstream recorded in `repmgr.nodes`.
 */
export const withRepmgrPause = (settings: SettingsFacet, sessions: Sessions): SettingsFacet => ({
  async read(cluster, node, setting, ctx) {
    if (setting !== pauseSetting) return settings.read(cluster, node, setting, ctx);
    const repmgr = await findRepmgr(sessions, cluster, node);
    return repmgr && (await readDaemon(sessions, repmgr, node)).paused ? 'on' : 'off';
  },

  async write(cluster, node, setting, value, ctx) {
    if (setting !== pauseSetting) return settings.write(cluster, node, setting, value, ctx);
    const repmgr = await findRepmgr(sessions, cluster, node);
    if (!repmgr) return;
    // The next step stops the former primary. A daemon that still monitors it would start a failover.
    const isSafeToResume = async (): Promise<boolean> => {
      const daemon = await readDaemon(sessions, repmgr, node);
      return (
        !daemon.running || monitorsUpstream((await findRepmgr(sessions, cluster, node)) ?? repmgr, daemon)
      );
    };
    if (value !== 'on' && !(await waitUntil(isSafeToResume, noticeLimits, ctx))) {
      throw new RollgateError(
        'NODE_UNHEALTHY',
        `repmgrd on ${node} remains paused because it did not detect the new primary within ${noticeLimits.timeoutMs} ms`,
        `Restart repmgrd on ${node}, then retry.`,
      );
    }
    await sessions.withClient(repmgr.cluster, node, (client) =>
      client.query('SELECT repmgr.repmgrd_pause($1)', [value === 'on']),
    );
  },
});
