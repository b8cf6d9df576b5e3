import { gateNames, replicaGates, streamGates } from '../../gates/of-step.js';
import type { PlanStep } from '../../plan/plan.js';
import type { StorageMigrationSpec } from '../../spec.js';
import { duration } from '../../text.js';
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
      title: `Make standbys of ${a}`,
      gates: [],
      effects: [
        `${hasReserve ? 'two machines' : 'one machine'} of ${b} copy the files of ${a} and follow it, where no client reaches them`,
        'tries whether these files can be upgraded',
      ],
    },
    {
      id: 'bootstrap',
      title: `Make ${b} of a standby`,
      gates: [],
      effects: [
        `from here on ${a} keeps every change for ${b}; the standby is promoted with exactly what was committed before`,
        'upgrades its files in place, and starts it by its service; nobody may log in there yet',
        'where it sorts text by other libraries, checks the indexes of keys and builds those anew that are out of order',
        hasReserve
          ? 'the other standby stays untouched: an attempt that fails begins anew from there'
          : `no standby is in reserve: an attempt that fails copies ${a} again`,
      ],
    },
    {
      id: 'dual-write',
      title: `Let the changes of ${a} flow to ${b}`,
      gates: [],
      effects: [`every change since the promotion is applied on ${b}`, 'gathers statistics'],
    },
    {
      id: 'indexes',
      title: `Check the indexes of ${b}`,
      gates: [],
      effects: ['where it sorts text by other libraries, does the same for all other indexes'],
    },
    {
      id: 'validate/first',
      title: 'Compare both copies for the first time',
      gates: gateNames({ stream, copies: 'copies-equal' }),
      effects: [
        `makes a cut under load: writers wait up to ${duration(migration.cutover.maxWritePause)}, usually some milliseconds`,
        'compares every row at that cut',
      ],
    },
    {
      id: 'replicas',
      title: `Make the replicas of ${b}`,
      gates: gateNames({ replicas: replicaGates(migration) }),
      effects: [
        ...(hasReserve ? ['removes the standby that was left untouched'] : []),
        `each other node of ${b} copies its primary and follows it`,
      ],
    },
  ];
  return drafts.map((draft) => ({ ...draft, reversibility: 'free' }));
}
