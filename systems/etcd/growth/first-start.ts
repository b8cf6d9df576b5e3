import { type EffectContext, type NodeHost, RollgateError, type ToolRun } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import { DataDirectory } from '../../data-directory.js';
import { type UnitStart, withSettings } from './unit-settings.js';

const script = program(import.meta.url, './first-start.sh');

/** Describes each subcommand of the script for error messages. */
const scriptActions = {
  begin: 'start etcd for the initial sync',
  look: 'check the progress of the initial sync',
  place: 'move the synced data into the data directory',
  list: 'list incomplete initial syncs',
  drop: 'clean up an incomplete initial sync',
} as const;

/** A member that gets its data writes all the time. */
export const idleSeconds = 120;

/**
 * A member that joins must name exactly the members of that moment, and the state `existing`; its unit has what its owners have
 * written. So its first start is ours, with everything else as the unit has it, in a directory where the unit does not look. With data
 * etcd passes over its `initial-` settings: https://etcd.io/docs/v3.6/op-guide/configuration/#clustering. Ids are those of members.
 */
export function firstStartOn(host: NodeHost, ctx: EffectContext) {
  const data = DataDirectory.parse(host.node.host) ?? '';
  type More = Partial<Pick<ToolRun, 'args' | 'env' | 'input'>>;
  const run = async (what: keyof typeof scriptActions, id: string, more: More = {}): Promise<string[]> => {
    const args = ['-c', script, 'sh', what, data, id, ...(more.args ?? [])];
    const tool = { ...more, artifact: '/bin', executable: 'sh', args, timeoutMs: 120_000 };
    const { code, stdout, stderr } = await host.exec.run(tool, ctx);
    if (code === 0) return stdout.split('\n').filter((line) => line !== '');
    throw new RollgateError(
      'HOST_UNKNOWN',
      `node ${host.node.id}: could not ${scriptActions[what]} (exit code ${code}): ${stderr.trim()}`,
      `Check the contents and permissions of ${data} on the host, then retry.`,
    );
  };
  const change = async (what: keyof typeof scriptActions, id: string, more?: More): Promise<void> => {
    await host.lock.claim(ctx);
    await run(what, id, more);
  };
  return {
    /** It goes on without us. */
    begin(id: string, unit: UnitStart, initialCluster: string): Promise<void> {
      const own = `${data}/rollgate-joining-${id}`;
      const { args, env, file } = withSettings(unit, {
        'data-dir': `${own}/data`,
        'initial-cluster': initialCluster,
        'initial-cluster-state': 'existing',
        'log-outputs': ['stderr'],
        'enable-log-rotation': false,
      });
      const flags = file ? [`--config-file=${own}/config`] : args;
      return change('begin', id, {
        args: [unit.program, ...flags],
        env,
        input: file ? JSON.stringify(file) : '',
      });
    },
    /** `ended` is also one that was never begun. */
    async look(id: string) {
      const [state, ...said] = await run('look', id, { args: [String(idleSeconds)] });
      return { state: state as 'works' | 'idle' | 'ended', said: said.join('\n') };
    },
    /** End it, and give its data to the unit by one rename. */
    place: (id: string) => change('place', id),
    /** End and remove what is not whole. */
    async dropAll(): Promise<void> {
      for (const id of await run('list', '')) await change('drop', id);
    },
  };
}
