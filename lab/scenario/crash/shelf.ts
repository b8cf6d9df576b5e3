import {
  type ChangingActivities,
  groupsIn,
  type NodeId,
  type RunState,
  waitsFor,
} from '../../../core/index.js';
import type { ShelfCluster } from '../../shelf/cluster.js';
import { runShelfScenario, type ShelfScenario } from '../shelf.js';
import { type CrashEnd, crashScenario, type CrashScenario, type Expect } from './scenario.js';

interface ShelfCrash extends CrashEnd {
  readonly scenario: ShelfScenario;
  /** What every node runs at the end, and the feature level. */
  readonly version: string;
  readonly level: string;
  /** Who is a member then; default: all. The others run nothing. */
  readonly members?: readonly NodeId[];
}

type Activity = keyof ChangingActivities;

/** What every run does, whatever it changes. */
const unchanged: readonly Activity[] = [
  ...(['holdData', 'createScratch', 'startProbe', 'stopProbe', 'dropScratch', 'releaseData'] as const),
  ...(['saveBackup', 'writeReport'] as const),
];
/** What an upgrade does in each group. */
const inGroup: readonly Activity[] = [
  ...(['drainNode', 'stopNode', 'installArtifact', 'startNode', 'proveReplication'] as const),
  ...(['restoreNode', 'settlePrimary'] as const),
];
const ordinary = [...unchanged, ...inGroup];

const crashes: Readonly<Record<string, ShelfCrash>> = {
  'own-service': {
    title: 'a service of a team, by its adapter program',
    activities: ordinary,
    scenario: {},
    outcome: 'completed',
    version: '2.0.0',
    level: '1',
  },
  'own-shards': {
    title: 'two shards of it, one after the other',
    activities: ordinary,
    again: { group: 's2', activities: inGroup },
    scenario: { sample: { shards: 2 } },
    outcome: 'completed',
    version: '2.0.0',
    level: '1',
  },
  'own-members': {
    title: 'three new nodes of it take the place of three old ones',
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
    title: 'all nodes of it change their behaviour at one entry',
    activities: [...unchanged, 'changeLevel'],
    scenario: { sample: { version: '2.0.0' }, versionSwitch: {} },
    outcome: 'completed',
    version: '2.0.0',
    level: '2',
  },
  'own-switch-back': {
    title: 'an operator has them change back',
    activities: ['changeLevel'],
    scenario: {
      sample: { version: '2.0.0' },
      versionSwitch: { approvals: { before: ['finish'] } },
      during: async ({ until, handle }) => {
        await until('they have changed', (s) => waitsFor(s)?.step === 'finish');
        await handle.rollback({ by: 'the test' });
      },
    },
    outcome: 'rolled-back',
    version: '2.0.0',
    level: '1',
  },
  'own-drain': {
    title: 'its team takes one node out and brings it back',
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

/** Each has a switchover and a proof of its own. */
function judgeShards(expect: Expect, groups: readonly string[], { switchovers, writes }: RunState): void {
  const moved = switchovers.filter((s) => s.result === 'done').map((s) => s.group);
  expect('switchovers', moved, groups);
  for (const group of groups) {
    const own = writes?.groups?.find((g) => g.id === group);
    expect(`lost writes of ${group}`, own?.lost, 0);
    expect(`${group} has acknowledged writes`, (own?.acknowledged ?? 0) > 0, true);
    expect(`${group} has a write gap`, own?.writeGaps[0] !== undefined, true);
  }
}

export const shelfCrashes = (): Record<string, CrashScenario> =>
  Object.fromEntries(
    Object.entries(crashes).map(([name, crash]) => [
      name,
      crashScenario<ShelfCluster>(crash, {
        run: (steps) => runShelfScenario({ ...crash.scenario, ...steps }),
        // Whoever takes out a node watches the clients.
        proven: crash.scenario.drain === undefined,
        judge: async (expect, { sample, cluster }, { state }) => {
          const ids = crash.members ?? cluster.nodes.map((n) => n.id);
          const seen = await Promise.all(ids.map((id) => sample.admin(id, 'status')));
          const fact = (name: string) => seen.map((s) => new RegExp(`^${name}=(.*)$`, 'm').exec(s)?.[1]);
          const all = (value: string) => seen.map(() => value);
          expect('versions', fact('version'), all(crash.version));
          expect('feature levels', fact('level'), all(crash.level));
          const groups = groupsIn(cluster);
          for (const group of groups) {
            const own = cluster.nodes.filter((n) => n.group === group && ids.includes(n.id));
            // An index and a digest: the last entry may not have reached all of them yet.
            const digests = await Promise.all(own.map(({ id }) => sample.admin(id, 'digest')));
            const contents = new Set(digests.map((text) => text.trim().split(' ')[1]));
            expect(`different copies in ${group}`, contents.size, 1);
          }
          if (groups.length > 1) judgeShards(expect, groups, state);
          if (!crash.members) return;
          for (const list of ['voters', 'members']) {
            const said = fact(list).map((text) => text?.split(',').sort().join(','));
            expect(list, said, all(ids.join(',')));
          }
          const others = cluster.nodes.filter((n) => !ids.includes(n.id));
          const left = await Promise.all(others.map((n) => sample.node(n.id, 'status')));
          expect('running without being a member', left.join(''), '');
        },
      }),
    ]),
  );
