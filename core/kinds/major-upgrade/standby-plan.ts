import { gateNames, replicaGates, streamGates } from '../../gates/step-gates.js';
import type { PlanStep } from '../../plan/plan.js';
import type { StorageMigrationSpec } from './spec.js';
import { duration } from '../../format.js';
import type { Pair } from './migration.js';

export type Draft = Required<Omit<PlanStep, 'approval' | 'action'>>;

/** Clients stay on the source throughout these steps, so a rollback needs only cleanup. */
export function stepsFromStandby({ source, destination }: Pair, migration: StorageMigrationSpec): Draft[] {
  const [from, to] = [source.name, destination.name];
  const hasSpare = destination.nodes.filter((n) => n.promote !== 'never').length > 1;
  const stream = streamGates('forward', migration);
  const drafts: Omit<Draft, 'reversibility'>[] = [
    {
      id: 'export',
      type: 'background',
      title: `Clone ${from} to the target hosts`,
      gates: [],
      effects: [
        `creates ${hasSpare ? 'two physical standbys' : 'a physical standby'} of ${from} on the hosts of ${to}, without client access`,
        'checks that the data files can be upgraded',
      ],
    },
    {
      id: 'bootstrap',
      type: 'background',
      title: `Upgrade a clone to become the primary of ${to}`,
      gates: [],
      effects: [
        `promotes one standby at a known LSN; ${from} retains all later changes until ${to} receives them`,
        'upgrades the data files in place and starts the service, which does not accept client connections yet',
        'if the collation libraries differ, checks the indexes that replication uses and rebuilds those whose sort order changed',
        hasSpare
          ? 'keeps the second standby as a spare, so that a failed attempt does not need a new base backup'
          : `takes a new base backup of ${from} if an upgrade attempt fails, because there is no spare standby`,
      ],
    },
    {
      id: 'dual-write',
      type: 'background',
      title: `Start replication from ${from} to ${to}`,
      gates: [],
      effects: [
        `updates ${to} with all changes made on ${from} since the standby was promoted`,
        'collects planner statistics',
      ],
    },
    {
      id: 'indexes',
      type: 'background',
      title: `Check the indexes of ${to}`,
      gates: [],
      effects: [
        'if the collation libraries differ, checks the remaining indexes and rebuilds those whose sort order changed',
      ],
    },
    {
      id: 'validate/first',
      type: 'compare',
      title: `Validate ${to} against ${from}`,
      gates: gateNames({ stream, copies: 'copies-equal' }),
      effects: [
        `pauses writes for at most ${duration(migration.cutover.maxWritePause)} to take matching snapshots of both clusters`,
        'compares every row in the source and target snapshots',
      ],
    },
    {
      id: 'replicas',
      type: 'background',
      title: `Create the replicas of ${to}`,
      gates: gateNames({ replicas: replicaGates(migration) }),
      effects: [
        ...(hasSpare ? ['removes the spare standby'] : []),
        `clones the new primary to the other nodes of ${to} and starts them as replicas`,
      ],
    },
  ];
  return drafts.map((draft) => ({ ...draft, reversibility: 'free' }));
}
