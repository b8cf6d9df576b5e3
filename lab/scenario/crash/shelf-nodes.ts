import { type NodeId, waitsFor } from '../../../core/index.js';
import type { ShelfCluster } from '../../shelf/cluster.js';
import { runShelfScenario, type ShelfScenario } from '../shelf.js';
import { type CrashEnd, crashScenario, type CrashScenario } from './scenario.js';

interface NodeCrash extends CrashEnd {
  readonly scenario: ShelfScenario;
  /** Calls of an activity that come before those which are disturbed. */
  readonly passed?: Readonly<Record<string, number>>;
  /** Who votes at the end; default: all. The others run nothing. */
  readonly members?: readonly NodeId[];
  /** The one storage that each of them has then. */
  readonly engine: string;
}

const joining = ['clearNode', 'fillNode', 'startJoiner', 'admitNode'] as const;

const rollBackAt =
  (step: string): ShelfScenario['during'] =>
  async ({ until, handle }) => {
    await until(`the run waits before ${step}`, (s) => waitsFor(s)?.step === step);
    await handle.rollback({ by: 'the test' });
  };

const crashes: Readonly<Record<string, NodeCrash>> = {
  'own-growth': {
    title: 'a service of a team grows from one node to three',
    activities: [...joining, 'stopNode', 'startNode', 'noteProven'],
    scenario: { sample: { nodes: 1, spares: 2 }, growth: { add: ['n2', 'n3'] } },
    outcome: 'completed',
    engine: 'bolt',
  },
  'own-growth-back': {
    title: 'an operator has it go back to one node',
    activities: ['withdrawNode'],
    scenario: {
      sample: { nodes: 1, spares: 2 },
      growth: { add: ['n2', 'n3'], approvals: { before: ['finish'] } },
      during: rollBackAt('finish'),
    },
    outcome: 'rolled-back',
    members: ['n1'],
    engine: 'bolt',
  },
  'own-rebuild': {
    title: 'a node that has founded its cluster is made anew',
    activities: joining,
    scenario: {
      growth: { rebuild: ['n1'] },
      before: async (sample) => {
        await sample.admin('n1', 'transfer', 'n2');
        return sample.cluster;
      },
    },
    outcome: 'completed',
    engine: 'bolt',
  },
  'own-storage': {
    title: 'its nodes change their storage engine',
    activities: [
      ...(['exportStorage', 'makeStorage', 'compareStorage', 'feedStorage'] as const),
      ...(['stopNode', 'cutOverStorage', 'startNode', 'dropStorage'] as const),
    ],
    scenario: { storageChange: { acceptance: false } },
    outcome: 'completed',
    engine: 'journal',
  },
  'own-storage-back': {
    title: 'an operator has them go back to the old engine',
    activities: ['feedStorage', 'cutOverStorage', 'dropStorage'],
    scenario: { storageChange: {}, during: rollBackAt('accept') },
    // Each of three nodes was fed twice and cut over once on the way there.
    passed: { feedStorage: 6, cutOverStorage: 3 },
    outcome: 'rolled-back',
    engine: 'bolt',
  },
};

/** Growth and change of storage of a service that a team has written itself. */
export const shelfNodeCrashes = (): Record<string, CrashScenario> =>
  Object.fromEntries(
    Object.entries(crashes).map(([name, crash]) => [
      name,
      crashScenario<ShelfCluster>(crash, {
        run: ({ faults = [], after }) =>
          runShelfScenario({
            ...crash.scenario,
            after,
            faults: faults.map((f) => ({ ...f, nth: f.nth + (crash.passed?.[f.activity] ?? 0) })),
          }),
        judge: async (expect, { sample, cluster }, { state }) => {
          expect('the history', state.writes?.linearizability?.verdict, 'linearizable');
          const all = cluster.nodes.map((n) => n.id);
          const members = crash.members ?? all;
          for (const id of members) {
            const status = await sample.admin(id, 'status');
            for (const list of ['voters', 'members']) {
              const said = new RegExp(`^${list}=(.*)$`, 'm').exec(status)?.[1];
              expect(`${list} by ${id}`, said?.split(',').sort(), members);
            }
            expect(`storages of ${id}`, await sample.storages(id), [crash.engine]);
          }
          const digests = await Promise.all(members.map((id) => sample.admin(id, 'digest')));
          expect('different copies', new Set(digests.map((text) => text.split(' ')[1])).size, 1);
          for (const id of all.filter((n) => !members.includes(n)))
            expect(`the process of ${id}`, await sample.node(id, 'status'), '');
        },
      }),
    ]),
  );
