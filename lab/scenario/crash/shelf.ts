import { groupsIn, type NodeId, type RunState, awaitedApproval } from '../../../core/index.js';
import type { ShelfCluster } from '../../shelf/cluster.js';
import { runShelfScenario, type ShelfScenario } from '../shelf.js';
import { type CrashExpectation, crashScenario, type CrashScenario, type Expect } from './scenario.js';
import type { CheckedActivities } from '../../../core/run/all-activities.js';

/*
 * Crash scenarios (see `scenario.ts`) for upgrades, version switches and drains of shelf, the sample custom
 * service.
 */

interface ShelfCrash extends CrashExpectation {
  readonly scenario: ShelfScenario;
  /** The final version of every node. `level` is the final cluster-wide feature level. */
  readonly version: string;
  readonly level: string;
  /** The members at the end, by default all nodes. Other nodes must be stopped. */
  readonly members?: readonly NodeId[];
}

type Activity = keyof CheckedActivities;

/** The setup and cleanup activities that upgrades and version switches share. */
const commonActivities: readonly Activity[] = [
  ...(['holdData', 'createScratch', 'startProbe', 'stopProbe', 'dropScratch', 'releaseData'] as const),
  ...(['saveBackup', 'writeReport'] as const),
];
/** The activities that an upgrade runs in each replication group. */
const groupActivities: readonly Activity[] = [
  ...(['drainNode', 'stopNode', 'installArtifact', 'startNode', 'proveReplication'] as const),
  ...(['restoreNode', 'settlePrimary'] as const),
];
const upgradeActivities = [...commonActivities, ...groupActivities];

const crashes: Readonly<Record<string, ShelfCrash>> = {
  'own-service': {
    title: 'a custom service is upgraded through its adapter',
    activities: upgradeActivities,
    scenario: {},
    outcome: 'completed',
    version: '2.0.0',
    level: '1',
  },
  'own-election': {
    title: 'a custom service without leadership transfer is upgraded',
    activities: ['stopLeader', 'awaitLeader'],
    scenario: { sample: { lacks: ['leadership-transfer'] } },
    outcome: 'completed',
    version: '2.0.0',
    level: '1',
  },
  'own-shards': {
    title: 'two shards of a custom service are upgraded in sequence',
    activities: upgradeActivities,
    again: { group: 's2', activities: groupActivities },
    scenario: { sample: { shards: 2 } },
    outcome: 'completed',
    version: '2.0.0',
    level: '1',
  },
  'own-members': {
    title: 'a custom service is upgraded by replacing its members',
    activities: [
      ...(['saveBackup', 'installArtifact', 'addLearner', 'startMember', 'promoteLearner'] as const),
      ...(['proveReplication', 'settlePrimary', 'removeMember'] as const),
    ],
    scenario: {
      sample: { spares: 3 },
      upgrade: { strategy: 'by-membership', replacements: { n1: 'n4', n2: 'n5', n3: 'n6' } },
    },
    outcome: 'completed',
    version: '2.0.0',
    level: '1',
    members: ['n4', 'n5', 'n6'],
  },
  'own-switch': {
    title: 'all nodes switch the feature level at the same log entry',
    activities: [...commonActivities, 'changeLevel'],
    scenario: { sample: { version: '2.0.0' }, versionSwitch: {} },
    outcome: 'completed',
    version: '2.0.0',
    level: '2',
  },
  'own-switch-back': {
    title: 'a feature level switch is rolled back',
    activities: ['changeLevel'],
    scenario: {
      sample: { version: '2.0.0' },
      versionSwitch: { approvals: { before: ['finish'] } },
      during: async ({ until, handle }) => {
        await until('the feature level has changed', (s) => awaitedApproval(s)?.step === 'finish');
        await handle.rollback({ by: 'the test' });
      },
    },
    outcome: 'rolled-back',
    version: '2.0.0',
    level: '1',
  },
  'own-drain': {
    title: 'a node of a custom service is drained and rejoins',
    activities: [
      ...(['holdData', 'createScratch', 'drainNode', 'proveReplication'] as const),
      ...(['dropScratch', 'releaseData', 'writeReport'] as const),
    ],
    scenario: {
      drain: 'n1',
      during: async ({ sample, client, cluster }) => {
        await sample.node('n1', 'stop');
        await sample.node('n1', 'start');
        await client.rejoin(cluster.name, 'n1', { by: 'the test' });
      },
    },
    outcome: 'completed',
    version: '1.0.0',
    level: '1',
  },
};

/** Checks that each shard had one switchover and has its own probe results without lost writes. */
function judgeShards(expect: Expect, groups: readonly string[], { switchovers, writes }: RunState): void {
  const switched = switchovers.filter((s) => s.result === 'done').map((s) => s.group);
  expect('switchovers', switched, groups);
  for (const group of groups) {
    const shard = writes?.groups?.find((g) => g.id === group);
    expect(`lost writes of ${group}`, shard?.lost, 0);
    expect(`${group} has acknowledged writes`, (shard?.acknowledged ?? 0) > 0, true);
    expect(`${group} has a write gap`, shard?.writeGaps[0] !== undefined, true);
  }
}

export const shelfCrashes = (): Record<string, CrashScenario> =>
  Object.fromEntries(
    Object.entries(crashes).map(([name, crash]) => [
      name,
      crashScenario<ShelfCluster>(crash, {
        run: (steps) => runShelfScenario({ ...crash.scenario, ...steps }),
        // A drain has no probe, because its caller monitors the clients.
        proven: crash.scenario.drain === undefined,
        judge: async (expect, { sample, cluster }, { state }) => {
          const ids = crash.members ?? cluster.nodes.map((n) => n.id);
          const statuses = await Promise.all(ids.map((id) => sample.admin(id, 'status')));
          const fact = (name: string) => statuses.map((s) => new RegExp(`^${name}=(.*)$`, 'm').exec(s)?.[1]);
          const all = (value: string) => statuses.map(() => value);
          expect('versions', fact('version'), all(crash.version));
          expect('feature levels', fact('level'), all(crash.level));
          const groups = groupsIn(cluster);
          for (const group of groups) {
            const groupNodes = cluster.nodes.filter((n) => n.group === group && ids.includes(n.id));
            // The output is an index and a digest. Ignore the index, because the last entry may not be on all
            // nodes yet.
            const digests = await Promise.all(groupNodes.map(({ id }) => sample.admin(id, 'digest')));
            const contents = new Set(digests.map((text) => text.trim().split(' ')[1]));
            expect(`different copies in ${group}`, contents.size, 1);
          }
          if (groups.length > 1) judgeShards(expect, groups, state);
          if (!crash.members) return;
          for (const list of ['voters', 'members']) {
            const reported = fact(list).map((text) => text?.split(',').sort().join(','));
            expect(list, reported, all(ids.join(',')));
          }
          const others = cluster.nodes.filter((n) => !ids.includes(n.id));
          const pids = await Promise.all(others.map((n) => sample.node(n.id, 'status')));
          expect('running without being a member', pids.join(''), '');
        },
      }),
    ]),
  );
