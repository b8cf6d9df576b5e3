import { gateNames, serveGates } from '../../gates/step-gates.js';
import type { Gate } from '../../gates/gate.js';
import type { Draft } from '../../plan/steps.js';
import type { DataMode, ModeRecord } from '../../ports/node/data.js';
import type { GroupId, NodeId } from '../../view.js';
import type { SeedProgress } from '../../ports/seed.js';

/*
 * A growth can start by converting a standalone server into the first member of a cluster (the seed). The modes,
 * checkpoints and step IDs are those of a cluster formation. See R-FORM 2 and 3 in test/RULES.md.
 */

/** The checkpoints of the conversion, in order, each with the mode of the seed's data directory. */
export const seedCheckpoints = {
  'mode-preparing-written': 'preparing',
  'snapshot-saved': 'preparing',
  'seed-restored': 'preparing',
  'seed-verified': 'preparing',
  'seeded-finalized': 'seeded',
  serving: 'cluster',
} as const satisfies Record<string, DataMode>;

export type SeedCheckpoint = keyof typeof seedCheckpoints;

export const seedOrder = Object.keys(seedCheckpoints) as SeedCheckpoint[];

export function seedProgressOf(record: ModeRecord | undefined): SeedProgress {
  const { mode = 'standalone', checkpoint = '', kept, expansion, wasRunning } = record ?? {};
  return { mode, checkpoint, kept, expansion, wasRunning };
}

export const describeExpansion = ({ target, done, total }: NonNullable<SeedProgress['expansion']>): string =>
  `${done} of ${total} nodes added${target === undefined ? '' : `, adding ${target}`}`;

/** The plan could not query the seed, so its blockers are checked as soon as it serves. */
export const seedGates = (node: NodeId, group: GroupId, version: string, accepted: readonly string[]) =>
  ({
    serving: serveGates(node, group, version),
    unblocked: [{ gate: 'no-obstacles', group, accepted }],
  }) satisfies Record<string, Gate[]>;

export function seedSteps(node: NodeId, mode: DataMode): Draft[] {
  const init: Draft = {
    id: `init/${node}`,
    type: 'stop',
    title: `Convert ${node} into the first cluster member`,
    action: { kind: 'form', stage: 'init', node },
    reversibility: 'none',
    gates: [],
    effects: [
      ...(mode === 'preparing' ? ['resumes where a previous run stopped'] : []),
      `stops ${node}; downtime starts here`,
      'copies the data directory, converts the copy, and verifies that the digest of the data is unchanged',
      'swaps the converted data into place and retains the original; until then, a rollback restores the standalone server',
    ],
  };
  const serve: Draft = {
    id: `serve/${node}`,
    type: 'add',
    title: `Start ${node} as a single-member cluster`,
    action: { kind: 'form', stage: 'serve', node },
    reversibility: 'restore',
    gates: gateNames(seedGates(node, '', '', [])),
    effects: [`starts ${node} on the converted data; downtime ends here`],
  };
  return { standalone: [init, serve], preparing: [init, serve], seeded: [serve], cluster: [] }[mode];
}
