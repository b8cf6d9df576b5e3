import { parse, stringify } from 'yaml';
import { type ClusterSpec, messageOf } from '../../../core/index.js';
import { onMachine } from '../../machines/machine.js';
import { machineOf } from '../../machines/postgres-cluster.js';
import { startClients } from '../../patroni/clients.js';
import {
  callPatroniApi,
  createPatroniCluster,
  findRunLeftovers,
  type PatroniCluster,
  unit,
  versionsOf,
} from '../../patroni/cluster.js';
import { routerMachine } from '../../patroni/routers.js';
import { until } from '../../postgres/sample-cluster.js';
import type { Change } from '../generate.js';
import type { ChangedCluster } from '../run.js';
import { findBrokenDependents } from '../combine.js';
import type { Writer } from '../writer.js';

export interface PatroniChange extends Change {
  /** Returns settings to merge into the `config.yml` of the member with this number. */
  readonly member?: (number: number) => object;
  /** A patch for Patroni's dynamic configuration. */
  readonly dynamic?: object;
  /** A script for the proxy host. HAProxy and PgBouncer are restarted afterward. */
  readonly routers?: string;
  readonly afterStart?: (cluster: PatroniCluster) => Promise<unknown>;
  /** Adjusts the cluster file. */
  readonly file?: (cluster: ClusterSpec, directory: string) => Promise<ClusterSpec> | ClusterSpec;
  /** Describes a dependent client that the upgrade broke, or returns `undefined` if there is none. */
  readonly checkDependents?: (cluster: PatroniCluster) => Promise<string | undefined>;
}

/**
 * Builds a Patroni cluster behind HAProxy and PgBouncer with the changes of a pairwise test (`../main.ts`).
 */
export async function makeManaged(
  changes: readonly PatroniChange[],
  where: { name: string; directory: string },
): Promise<ChangedCluster> {
  const sample = await createPatroniCluster(where);
  for (const { id } of sample.cluster.nodes) {
    const number = machineOf(id);
    const file = '/etc/patroni/config.yml';
    const before = parse(await onMachine(number, `cat ${file}`)) as object;
    const after = changes.reduce((all, { member }) => deepMerge(all, member?.(number) ?? {}), before);
    await onMachine(number, `cat > ${file} <<'X'\n${stringify(after)}X\nsystemctl reload ${unit}`);
  }
  for (const { dynamic } of changes) if (dynamic) await callPatroniApi('n1', 'config', dynamic);
  const changedAt = Date.now() / 1000;
  // Patroni publishes tags and selects synchronous standbys in the next iteration of its HA loop.
  await until('every member has run its HA loop', async () => {
    const statuses = await Promise.all(sample.cluster.nodes.map(({ id }) => callPatroniApi(id, 'patroni')));
    return statuses.every((status) => (status as { dcs_last_seen: number }).dcs_last_seen > changedAt + 1);
  });
  const hasSyncStandby = async (): Promise<boolean> =>
    (await sample.members()).some((member) => member.role === 'sync_standby');
  // A timeout is acceptable, because some changes leave no eligible synchronous standby.
  await until('a synchronous standby exists', hasSyncStandby, 15_000).catch(() => undefined);
  for (const { routers } of changes) if (routers !== undefined) await onMachine(routerMachine, routers);
  await onMachine(routerMachine, 'systemctl restart haproxy pgbouncer@1 pgbouncer@2');
  for (const { afterStart } of changes) await afterStart?.(sample);
  await until('all members are healthy', async () => (await findProblems(sample)).length === 0);
  let { cluster } = sample;
  for (const { file } of changes) cluster = (await file?.(cluster, where.directory)) ?? cluster;
  return {
    cluster,
    to: '17.10',
    isRouted: true,
    write: startWriter,
    async verify(version) {
      let problems: string[] = [];
      const hasNoProblems = async (): Promise<boolean> => {
        problems = await findProblems(sample);
        const versions = await versionsOf(sample);
        if (versions.some((v) => v !== version)) problems.push(`the servers have ${versions.join(', ')}`);
        problems.push(...(await findRunLeftovers()).map((item) => `left: ${item}`));
        return problems.length === 0;
      };
      await until('the cluster is healthy', hasNoProblems, 40_000).catch((error: unknown) => {
        if (problems.length === 0) problems.push(messageOf(error));
      });
      return problems;
    },
    checkDependents: () => findBrokenDependents(changes, sample),
    destroy: () => sample.destroy(),
  };
}

async function startWriter(): Promise<Writer> {
  const clients = await startClients({ writers: 3, readers: 3, pauseMs: 100 });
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

async function findProblems(sample: PatroniCluster): Promise<string[]> {
  const members = await sample.members();
  const leaders = members.filter((m) => m.role === 'leader');
  const wrong = members.filter((m) => m.state !== (m.role === 'leader' ? 'running' : 'streaming'));
  return [
    ...(members.length === 3 && leaders.length === 1
      ? []
      : [`${members.length} members, ${leaders.length} leaders`]),
    ...wrong.map((m) => `${m.name} is ${m.state} as ${m.role}`),
  ];
}

function deepMerge(base: object, patch: object): object {
  const all: Record<string, unknown> = { ...base };
  for (const [key, value] of Object.entries(patch) as [string, unknown][]) {
    const previous = all[key];
    const isMap = (item: unknown): item is object =>
      typeof item === 'object' && item !== null && !Array.isArray(item);
    all[key] = isMap(previous) && isMap(value) ? deepMerge(previous, value) : value;
  }
  return all;
}
