import { gateNames, replicaGates, streamGates } from '../../gates/of-step.js';
import type { PlanStep } from '../../plan/plan.js';
import type { StorageMigrationSpec } from '../../spec.js';
import { duration } from '../../format.js';
import type { Pair } from './migration.js';

export type Draft = Omit<PlanStep, 'approval' | 'action'>;

/** The steps until B is whole and current, where it is made of a standby of A. */
export function stepsFromStandby({ source, destination }: Pair, migration: StorageMigrationSpec): Draft[] {
  const [a, b] = [source.name, destination.name];
  const hasReserve = destination.nodes.filter((n) => n.promote !== 'never').length > 1;
  const stream = streamGates('forward', migration);
  const drafts: Omit<Draft, 'reversibility'>[] = [
    {
      id: 'export',
      title: `Clone ${a} to the target hosts`,
      gates: [],
      effects: [
        `creates ${hasReserve ? 'two physical standbys' : 'a physical standby'} of ${a} on the hosts of ${b}, without client access`,
        'checks that the data files can be upgraded',
      ],
    },
    {
      id: 'bootstrap',
      title: `Upgrade a clone to become the primary of ${b}`,
      gates: [],
      effects: [
        `promotes one standby at a known LSN; ${a} retains all later changes until ${b} receives them`,
        'upgrades the data files in place and starts the service, which does not accept client connections yet',
        'if the collation libraries differ, checks the indexes that replication uses and rebuilds those whose sort order changed',
        hasReserve
          ? 'keeps the second standby as a spare, so that a failed attempt does not need a new base backup'
          : `takes a new base backup of ${a} if an upgrade attempt fails, because there is no spare standby`,
      ],
    },
    {
      id: 'dual-write',
      title: `Start replication from ${a} to ${b}`,
      gates: [],
      effects: [
        `updates ${b} with all changes made on ${a} since the standby was promoted`,
        'collects planner statistics',
      ],
    },
    {
      id: 'indexes',
      title: `Check the indexes of ${b}`,
      gates: [],
      effects: [
        'if the collation libraries differ, checks the remaining indexes and rebuilds those whose sort order changed',
      ],
    },
    {
      id: 'validate/first',
      title: `Validate ${b} against ${a}`,
      gates: gateNames({ stream, copies: 'copies-equal' }),
      effects: [
        `pauses writes for at most ${duration(migration.cutover.maxWritePause)} to take matching snapshots of both clusters`,
        'compares every row in the source and target snapshots',
      ],
    },
    {
      id: 'replicas',
      title: `Create the replicas of ${b}`,
      gates: gateNames({ replicas: replicaGates(migration) }),
      effects: [
        ...(hasReserve ? ['removes the spare standby'] : []),
        `clones the new primary to the other nodes of ${b} and starts them as replicas`,
      ],
    },
  ];
  return drafts.map((draft) => ({ ...draft, reversibility: 'free' }));
}
