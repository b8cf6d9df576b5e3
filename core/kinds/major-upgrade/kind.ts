import { workflowTypes } from '../../run/control.js';
import type { MigrationRunState } from '../../run/state.js';
import { commonColumns, type RunKind } from '../kind.js';
import { acceptedLoss } from './loss.js';
import { isRetiring, shouldDiscard } from './state.js';
import { explainApproval, describeMigrationRollback } from './undo.js';
import { migrationDetails, migrationText, migrationNodeTable } from './view.js';
import { sideName } from './labels.js';
import { currentFailure } from '../../run/status.js';

export const storageMigration: RunKind<MigrationRunState> = {
  title: 'major upgrade',
  workflow: workflowTypes.storageMigration,
  document: 'migration',
  target: ({ migration }) => migration.destination,
  start: ({ migration, destination: { name } }) => ({
    // stored text: users filter on this value of the RollgateTarget search attribute.
    target: `migration to ${name}`,
    aim: `major upgrade to ${name}`,
    memo: { migration: migration.name, destination: name },
  }),
  plan: {
    heading: ['Major upgrade of', ' to'],
    done: 'every node already runs the target version',
    columns: [
      ...commonColumns,
      ['cluster', (n) => sideName(n.role)],
      ['version', (n) => (n.from === '' ? 'unknown' : n.from)],
    ],
    matches: (nodes) => nodes.some((n) => n.role === 'destination'),
  },
  aim({ direction, spec, migration }) {
    const { source, destination } = spec.migration;
    if (direction === 'forward') return `major upgrade to ${destination}`;
    return migration.authority === 'destination'
      ? `rollback to ${source}`
      : `rollback of the major upgrade to ${destination}`;
  },
  undo: ({ migration }) => describeMigrationRollback(migration),
  isIrreversible: ({ migration }) => isRetiring(migration),
  canSkip: (state) => currentFailure(state)?.code !== 'FENCE_BYPASSED',
  canAbort: ({ migration }) => migration.authority === 'source',
  nodes: migrationNodeTable,
  details: migrationDetails,
  approval: explainApproval,
  brief: ({ migration, spec }) => ({
    text: migrationText(migration, spec.migration),
    data: { migration: { phase: migration.phase, authority: migration.authority } },
  }),
  acceptedLoss,
  stage: {
    // A completed major upgrade has been finalized, which is irreversible.
    isUndoable: () => false,
    to: ({ destination }) => destination.name,
    aim: (to) => to,
    undo({ migration }) {
      if (isRetiring(migration)) return 'none';
      // After the cutover, undoing the upgrade takes two rollback requests.
      return migration.authority === 'destination' && !shouldDiscard(migration)
        ? 'the first rollback moves writes back to the source cluster, and a second rollback undoes this stage'
        : undefined;
    },
  },
};
