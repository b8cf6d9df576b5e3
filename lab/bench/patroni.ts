import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { NodeId, RunState } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/spec.js';
import { PostgresSettings } from '../../systems/postgres/settings.js';
import { machineAddress, onMachine } from '../machines/machine.js';
import { machineOf, packageOf } from '../machines/postgres-cluster.js';
import { type ClientsAccount, countErrors, describeAccount, sendClients } from '../patroni/clients.js';
import { createPatroniCluster, type PatroniCluster, untilWhole } from '../patroni/cluster.js';
import { routerMachine } from '../patroni/routers.js';
import { runOn, type Sample, type ScenarioSteps, type Stage } from '../scenario/run.js';
import { type Bar, drawBars } from './bars.js';
import { median, pauses } from './figures.js';
import { completed, unwatched, withTemporal } from './stage.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 3);
/** Only the ways whose name matches. */
const only = new RegExp(process.env['ROLLGATE_BENCH_ONLY'] ?? '');
/** A file for the figures as a picture. */
const picture = process.env['ROLLGATE_BENCH_PICTURE'];

/** What eight writers and eight readers behind PgBouncer and HAProxy see of each way to go about it, in turns. */
export const benchPatroni = (): Promise<void> => withTemporal(compare);

/** A whole upgrade under those clients. */
export const rollUnderPatroni = (): Promise<RunState> =>
  withCluster(async (sample) => {
    const { result, account } = await underClients(upgradeByRollgate, sample);
    console.log(`the clients: ${describeAccount(account)}`);
    return result;
  });

type Way<T = unknown> = (sample: PatroniCluster) => Promise<T>;

/** What people do without rollgate, and what it does. All of these find the same cluster, one after the other. */
const switchovers: Readonly<Record<string, Way>> = {
  "Patroni's switchover": switchOver,
  "Patroni's switchover, PgBouncer paused": heldSwitchover,
  "rollgate's switchover": switchOverByRollgate,
  'the same with quickack': withQuickAcknowledgements,
};

/** Each needs a cluster in the older release; three times as long, so a third as often. */
const upgrades: Readonly<Record<string, Way>> = {
  'upgrade by apt and patronictl': upgradeByHand,
  'upgrade by rollgate': upgradeByRollgate,
};

async function compare(): Promise<void> {
  const seen = new Map<string, ClientsAccount[]>();
  const watch = async (name: string, way: Way, sample: PatroniCluster): Promise<void> => {
    const { account } = await underClients(way, sample);
    const accounts = [...(seen.get(name) ?? []), account];
    seen.set(name, accounts);
    console.error(`${accounts.length}, ${name}: ${describeAccount(account)}`);
  };
  const chosen = (ways: Readonly<Record<string, Way>>) =>
    Object.entries(ways).filter(([name]) => only.test(name));
  if (chosen(switchovers).length > 0) {
    await withCluster(async (sample) => {
      for (let round = 1; round <= rounds; round++) {
        for (const [name, way] of chosen(switchovers)) await watch(name, way, sample);
      }
    });
  }
  for (let round = 1; round <= Math.ceil(rounds / 3); round++) {
    for (const [name, way] of chosen(upgrades)) await withCluster((sample) => watch(name, way, sample));
  }
  const bars: Bar[] = [];
  for (const [name, accounts] of seen) {
    const waits = accounts.map((a) => Math.max(a.longestWriteMs, a.longestReadMs));
    const errors = accounts.map(countErrors);
    bars.push({ label: name, waitMs: median(waits), errors: Math.round(median(errors)) });
    const lost = accounts.reduce((sum, a) => sum + a.lost, 0);
    console.log(
      `${name.padEnd(38)} longest wait ${pauses(waits)}   errors p50 ${median(errors)}, max ${Math.max(...errors)}   lost ${lost}`,
    );
  }
  if (picture !== undefined) {
    writeFileSync(picture, drawBars('PostgreSQL with Patroni: longest client wait', bars));
  }
}

async function withCluster<T>(use: Way<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-bench-'));
  const sample = await createPatroniCluster({ name: 'bench', directory });
  try {
    return await use(sample);
  } finally {
    await sample.destroy();
    rmSync(directory, { recursive: true });
  }
}

async function underClients<T>(
  way: Way<T>,
  sample: PatroniCluster,
): Promise<{ result: T; account: ClientsAccount }> {
  await leadThroughHaproxy();
  const clients = await sendClients();
  try {
    await delay(2000);
    const result = await way(sample);
    await untilWhole(sample);
    await onMachine(routerMachine, haproxyKnows);
    await delay(2000);
    const account = await clients.finish();
    for (const [error, times] of Object.entries(account.errors))
      console.error(`  ${times.length} × ${error}, first at ${times[0] ?? ''}`);
    return { result, account };
  } finally {
    await clients.leave();
  }
}

const toPgBouncer = (command: string): string =>
  `for i in 1 2; do psql -qh /run/pgbouncer-$i -p 6432 -U postgres pgbouncer -c '${command}' & done; wait`;

/** Its checks have seen who is the primary and who are replicas, and have ended the sessions that they end. */
const haproxyKnows = `
up() { echo 'show stat' | socat - /run/haproxy/admin.sock | grep "^$1,n" | cut -d, -f18 | sort | xargs; }
until [ "$(up primary)" = 'DOWN DOWN UP' ] && [ "$(up replicas)" = 'DOWN UP UP' ]; do sleep 0.2; done`;

/** As it was at first: some ways lead PgBouncer past HAProxy. */
async function leadThroughHaproxy(): Promise<void> {
  await onMachine(
    routerMachine,
    `${haproxyKnows}
     if grep -q '^app = .*port=5000' /etc/pgbouncer/databases.ini; then exit; fi
     sed -i 's/^app = .*/app = host=127.0.0.1 port=5000 dbname=app/' /etc/pgbouncer/databases.ini
     ${toPgBouncer('RELOAD')}`,
  );
}

const patronictl = (words: string): Promise<string> =>
  onMachine(1, `patronictl -c /etc/patroni/config.yml ${words} --force`);

const roleOf = async (sample: PatroniCluster, role: string): Promise<NodeId> => {
  const found = (await sample.members()).find((m) => m.role === role);
  if (!found) throw new Error(`no node is the ${role}`);
  return found.name;
};

/** To the replica that has confirmed every commit. */
async function switchOver(sample: PatroniCluster): Promise<void> {
  await patronictl(`switchover --candidate ${await roleOf(sample, 'sync_standby')}`);
}

/**
 * Clients wait in PgBouncer meanwhile, which is then led past HAProxy to the new primary: its checks take seconds. As quick
 * as a script can be: nothing is started between hold and switchover, and clients go on as soon as the new primary writes.
 */
async function heldSwitchover(sample: PatroniCluster): Promise<void> {
  const [leader, candidate] = [await roleOf(sample, 'leader'), await roleOf(sample, 'sync_standby')];
  const host = machineAddress(machineOf(candidate));
  await onMachine(routerMachine, toPgBouncer('PAUSE app'));
  await Promise.all([
    fetch(`http://${machineAddress(machineOf(leader))}:8008/switchover`, {
      method: 'POST',
      body: JSON.stringify({ leader, candidate }),
    }),
    onMachine(
      routerMachine,
      `sed -i 's/^app = .*/app = host=${host} port=5432 dbname=app/' /etc/pgbouncer/databases.ini
      until [ "$(psql -h ${host} -U app -Atc 'SELECT pg_is_in_recovery()' app)" = f ]; do sleep 0.02; done
      ${toPgBouncer('RELOAD')}
      ${toPgBouncer('RESUME app')}`,
    ),
  ]);
}

/** Replicas first; Patroni restarts them, for apt does not know of its servers. */
async function upgradeByHand(sample: PatroniCluster): Promise<void> {
  const install = (id: NodeId): Promise<string> =>
    onMachine(machineOf(id), `apt-get install -y postgresql-17=${packageOf('17.10')} >/dev/null 2>&1`);
  const replace = async (id: NodeId): Promise<void> => {
    await install(id);
    await patronictl(`restart ${sample.cluster.name} ${id}`);
    await untilWhole(sample);
  };
  const members = await sample.members();
  for (const role of ['replica', 'sync_standby']) {
    for (const { name } of members.filter((m) => m.role === role)) await replace(name);
  }
  const primary = await roleOf(sample, 'leader');
  await switchOver(sample);
  await untilWhole(sample);
  await replace(primary);
}

function upgradeByRollgate(sample: PatroniCluster): Promise<RunState> {
  return byRollgate(sample, {
    start: (client, cluster) =>
      client.start({
        cluster,
        upgrade: RollingUpgradeSpec.parse({
          name: 'bench',
          cluster: cluster.name,
          to: '17.10',
          soak: '0ms',
        }),
      }),
  });
}

/** A primary that is drained moves first; the rest of a drain is short where nobody uses the node. */
async function switchOverByRollgate(sample: PatroniCluster): Promise<void> {
  const node = await roleOf(sample, 'leader');
  await byRollgate(sample, {
    start: (client, cluster) => client.drain({ cluster, node }),
    during: async ({ client, cluster }) => {
      await client.rejoin(cluster.name, node);
    },
  });
}

function withQuickAcknowledgements(sample: PatroniCluster): Promise<void> {
  const { settings } = sample.cluster;
  const patroni = { ...PostgresSettings.parse(settings).patroni, quickAcknowledgements: true };
  return switchOverByRollgate({
    ...sample,
    cluster: { ...sample.cluster, settings: { ...settings, patroni } },
  });
}

function byRollgate(
  sample: PatroniCluster,
  { start, during }: Pick<Stage<Sample>, 'start'> & Pick<ScenarioSteps<Sample>, 'during'>,
): Promise<RunState> {
  // The clients still need it afterwards.
  const make = (): Promise<Sample> => Promise.resolve({ ...sample, destroy: () => Promise.resolve() });
  return runOn({ make, start }, { ...unwatched, ...(during && { during }) }).then(completed);
}
