import type { Draft } from '../../plan/steps.js';
import type { NodeId, Obstacle } from '../../view.js';
import { seedSteps } from './seed.js';
import type { SeedProgress } from '../../ports/seed.js';

/** The work that a growth must do before the cluster can be expected to accept writes. */
export interface GrowthStart {
  readonly seed?: SeedProgress;
  readonly isSeedStopped?: boolean;
  /** A node that an earlier run may have added as a voter without finishing its join. */
  readonly resumes?: NodeId;
  readonly obstacles: readonly Obstacle[];
}

export const needsConversion = ({ seed }: GrowthStart): boolean =>
  seed !== undefined && seed.mode !== 'cluster';

/** If this is true, the plan cannot require a healthy cluster. */
export const hasStartSteps = (start: GrowthStart): boolean =>
  needsConversion(start) || start.resumes !== undefined;

export function startSteps({ seed, resumes }: GrowthStart, seedNode = ''): Draft[] {
  if (resumes === undefined) return seed ? seedSteps(seedNode, seed.mode) : [];
  return [
    {
      id: `resume/${resumes}`,
      type: 'background',
      title: `Finish the interrupted join of ${resumes}`,
      action: { kind: 'join', node: resumes },
      reversibility: 'take-out',
      gates: ['caught-up'],
      effects: [
        `completes the membership change for ${resumes} first, because the cluster may need its vote to accept writes`,
      ],
    },
  ];
}
