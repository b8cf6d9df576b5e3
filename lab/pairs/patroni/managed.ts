import { parse, stringify } from 'yaml';
import { type ClusterSpec, messageOf } from '../../../core/index.js';
import { onMachine } from '../../machines/machine.js';
import { machineOf } from '../../machines/postgres-cluster.js';
import { sendClients } from '../../patroni/clients.js';
import {
  askPatroni,
  createPatroniCluster,
  leftOfOurs,
  type PatroniCluster,
  unit,
  versionsOf,
} from '../../patroni/cluster.js';
import { routerMachine } from '../../patroni/routers.js';
import { until } from '../../postgres/sample-cluster.js';
import type { Change } from '../generate.js';
import type { Changed } from '../run.js';
import { leftBehind } from '../together.js';
import type { Writer } from '../writer.js';

export interface PatroniChange extends Change {
  /** In the `config.yml` of a member, by its number. */
  readonly member?: (number: number) => object;
  /** In the settings that Patroni keeps for all members. */
  readonly dynamic?: object;
  /** A script for the machine of the routers, which start again after it. */
  readonly routers?: string;
  readonly then?: (cluster: PatroniCluster) => Promise<unknown>;
  /** What its owner writes into the cluster file. */
  readonly file?: (cluster: ClusterSpec, directory: string) => Promise<ClusterSpec> | ClusterSpec;
  /** Who depended on the cluster and is left behind, in words. */
  readonly left?: (cluster: PatroniCluster) => Promise<string | undefined>;
}

/** The lab's PostgreSQL under Patroni, behind HAProxy and PgBouncer. */
export async function makeManaged(
  changes: readonly PatroniChange[],
  where: { name: string; directory: string },
): Promise<Changed> {
  const sample = await createPatroniCluster(where);
  for (const { id } of sample.cluster.nodes) {
    const number = machineOf(id);
    const file = '/etc/patroni/config.yml';
    const before = parse(await onMachine(number, `cat ${file}`)) as object;
    const after = changes.reduce((all, { member }) => merged(all, member?.(number) ?? {}), before);
    await onMachine(number, `cat > ${file} <<'X'\n${stringify(after)}X\nsystemctl reload ${unit}`);
  }
  for (const { dynamic } of changes) if (dynamic) await askPatroni('n1', 'config', dynamic);
  const changedAt = Date.now() / 1000;
  // A member tells the others of its tags, and chooses who confirms commits, in its next turn.
  await until('every member has had its turn', async () => {
    const seen = await Promise.all(sample.cluster.nodes.map(({ id }) => askPatroni(id, 'patroni')));
    return seen.every((said) => (said as { dcs_last_seen: number }).dcs_last_seen > changedAt + 1);
  });
  const isChosen = async (): Promise<boolean> =>
    (await sample.members()).some((member) => member.role === 'sync_standby');
  // Some changes leave nobody who could.
  await until('somebody confirms commits', isChosen, 15_000).catch(() => undefined);
  for (const { routers } of changes) if (routers !== undefined) await onMachine(routerMachine, routers);
  await onMachine(routerMachine, 'systemctl restart haproxy pgbouncer@1 pgbouncer@2');
  for (const { then } of changes) await then?.(sample);
  await until('the members go on', async () => (await faultsOf(sample)).length === 0);
  let { cluster } = sample;
  for (const { file } of changes) cluster = (await file?.(cluster, where.directory)) ?? cluster;
  return {
    cluster,
    to: '17.10',
    isRouted: true,
    write,
    async look(version) {
      let faults: string[] = [];
      const isWell = async (): Promise<boolean> => {
        faults = await faultsOf(sample);
        const versions = await versionsOf(sample);
        if (versions.some((v) => v !== version)) faults.push(`the servers have ${versions.join(', ')}`);
        faults.push(...(await leftOfOurs()).map((what) => `left: ${what}`));
        return faults.length === 0;
      };
      await until('all is well', isWell, 40_000).catch((error: unknown) => {
        if (faults.length === 0) faults.push(messageOf(error));
      });
      return faults;
    },
    left: () => leftBehind(changes, sample),
    destroy: () => sample.destroy(),
  };
}

async function write(): Promise<Writer> {
  const clients = await sendClients({ writers: 3, readers: 3, pauseMs: 100 });
  return {
    async finish() {
      const { writes, lost, writeGapMs, errors } = await clients.finish();
      const counted = Object.entries(errors).map(([error, times]) => [error, times.length] as const);
      return {
        acknowledged: writes,
        lost,
        gapMs: Math.round(writeGapMs),
        errors: Object.fromEntries(counted),
      };
    },
  };
}

async function faultsOf(sample: PatroniCluster): Promise<string[]> {
  const members = await sample.members();
  const leaders = members.filter((m) => m.role === 'leader');
  const wrong = members.filter((m) => m.state !== (m.role === 'leader' ? 'running' : 'streaming'));
  return [
    ...(members.length === 3 && leaders.length === 1
      ? []
      : [`${members.length} members, ${leaders.length} lead`]),
    ...wrong.map((m) => `${m.name} is ${m.state} as ${m.role}`),
  ];
}

function merged(one: object, other: object): object {
  const all: Record<string, unknown> = { ...one };
  for (const [key, value] of Object.entries(other) as [string, unknown][]) {
    const was = all[key];
    const isMap = (what: unknown): what is object =>
      typeof what === 'object' && what !== null && !Array.isArray(what);
    all[key] = isMap(was) && isMap(value) ? merged(was, value) : value;
  }
  return all;
}
