import { type EffectContext, type NodeHost, RollgateError, type ToolRun } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import { DataDirectory } from '../../data-directory.js';
import { type UnitConfig, withSettings } from './unit-settings.js';
import { outputLines } from '../../../shell/output.js';

const script = loadScript(import.meta.url, './first-start.sh');

const scriptActions = {
  start: 'start etcd for the initial sync',
  status: 'check the progress of the initial sync',
  commit: 'move the synced data into the data directory',
  list: 'list incomplete initial syncs',
  discard: 'clean up an incomplete initial sync',
} as const;
type Action = keyof typeof scriptActions;

/** A syncing member writes continuously, so this long without a write means that the sync has stalled. */
export const stallSeconds = 120;

/**
 * Controls the initial sync of a member that a systemd unit normally starts. `id` is always the etcd member
 * ID.
 *
 * A joining member must list exactly the current members and use the cluster state `existing`, which the
 * operator's unit does not guarantee. rollgate therefore performs the first start itself, in a staging
 * directory and with the unit's other settings. Once data exists, etcd ignores the unit's `initial-*`
 * settings. See https://etcd.io/docs/v3.6/op-guide/configuration/#clustering.
 */
export function initialSyncOn(host: NodeHost, ctx: EffectContext) {
  const dataDir = DataDirectory.parse(host.node.host) ?? '';
  type RunOptions = Partial<Pick<ToolRun, 'args' | 'env' | 'input'>>;
  const run = async (action: Action, id: string, options: RunOptions = {}): Promise<string[]> => {
    const args = ['-c', script, 'sh', action, dataDir, id, String(stallSeconds), ...(options.args ?? [])];
    const tool = { ...options, artifact: '/bin', executable: 'sh', args, timeoutMs: 120_000 };
    const { code, stdout, stderr } = await host.exec.run(tool, ctx);
    if (code === 0) return outputLines(stdout);
    throw new RollgateError(
      'HOST_UNKNOWN',
      `node ${host.node.id}: could not ${scriptActions[action]} (exit code ${code}): ${stderr.trim()}`,
      `Check the contents and permissions of ${dataDir} on the host, then retry.`,
    );
  };
  const claimAndRun = async (action: Action, id: string, options?: RunOptions): Promise<void> => {
    await host.lock.claim(ctx);
    await run(action, id, options);
  };
  return {
    /** Starts etcd in the background, where it continues even if the worker exits. */
    start(id: string, unit: UnitConfig, initialCluster: string): Promise<void> {
      const staging = `${dataDir}/rollgate-joining-${id}`;
      const { args, env, file } = withSettings(unit, {
        'data-dir': `${staging}/data`,
        'initial-cluster': initialCluster,
        'initial-cluster-state': 'existing',
        'log-outputs': ['stderr'],
        'enable-log-rotation': false,
      });
      // If the unit uses a configuration file, the script saves the modified copy from standard input at this
      // path.
      const flags = file ? [`--config-file=${staging}/config`] : args;
      return claimAndRun('start', id, {
        args: [unit.program, ...flags],
        env,
        input: file ? JSON.stringify(file) : '',
      });
    },
    /** A sync that was never started is reported as `stopped`. */
    async status(id: string) {
      const [state, ...logLines] = await run('status', id);
      return { state: state as 'syncing' | 'stalled' | 'stopped', logTail: logLines.join('\n') };
    },
    /** Stops etcd and moves its data into the unit's data directory with one atomic rename. */
    commit: (id: string) => claimAndRun('commit', id),
    /** Stops and deletes all incomplete syncs. */
    async discardAll(): Promise<void> {
      // `list` takes no member ID.
      for (const id of await run('list', '')) await claimAndRun('discard', id);
    },
  };
}
