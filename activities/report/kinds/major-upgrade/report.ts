import type { KindReport } from '../kind.js';
import type { MigrationRunState } from '../../../../core/kinds/major-upgrade/types.js';
import { summarizeMigration } from './summarize.js';
import { table, type Row, bold, chip, type Content } from '../../blocks.js';
import { migrationSections } from './sections.js';
import { cutoverMilestones, validationMilestones, migrationLanes } from './timeline.js';
import { formatLossWindow } from './wording.js';
import type { Side } from '../../../../core/kinds/major-upgrade/migration.js';
import type { Summary } from '../../summary-schema.js';
import type { MigrationSummary } from './schema.js';
import { sideName } from '../../../../core/kinds/major-upgrade/labels.js';
import { formatVersions, ms } from '../../format.js';
import { counted, formatCount } from '../../../../core/format.js';
import { tile } from '../../html/markup.js';

export const majorUpgradeReport: KindReport<MigrationRunState> = {
  fields: (state, asOf) => ({ migration: summarizeMigration(state, asOf) }),
  times: ({ migration }) => [migration.phases.at(-1)?.at, migration.validations.at(-1)?.endedAt],
  // The role is `source` or `destination`, which a cutover does not change.
  roleAfter: (_, node) => node.roleBefore,
  present(summary) {
    const { migration, run, asOf, nodes, writes } = summary;
    if (!migration) return {};
    const versions = [versionsOn('source', summary), versionsOn('destination', summary)];
    return {
      goal: `${versions.includes('') ? 'to' : `${versions.join(' → ')} on`} ${migration.destination}`,
      nodes: table(nodes.map((node) => nodeRow(node, migration))),
      sections: migrationSections(migration, summary),
      tiles: migrationTiles(migration, writes?.longestGapMs),
      milestones: [...cutoverMilestones(migration), ...validationMilestones(migration)],
      lanes: migrationLanes(migration, run.startedAt, run.endedAt ?? asOf),
      // Finalization is part of the observation step.
      impliedSteps: migration.phase === 'accepted' ? ['accept'] : [],
      lossExplanation: formatLossWindow(migration),
      caveat:
        'A validation compares every row of every replicated table in consistent snapshots of both clusters. Changes made after the last validation were not compared.',
    };
  },
};

const versionsOn = (side: Side, { nodes }: Summary): string =>
  [...new Set(nodes.filter((n) => n.roleBefore === side).map((n) => n.from))].join(', ');

const nodeRow = (node: Summary['nodes'][number], migration: MigrationSummary): Row => ({
  Node: bold(node.id),
  Cluster: sideName(node.roleBefore),
  'Cluster name': node.roleBefore === 'source' ? migration.source : migration.destination,
  Version: formatVersions(node, 'forward'),
  '':
    node.roleBefore === migration.authority
      ? chip('takes-writes', 'active cluster')
      : migration.phase === 'accepted' && chip('', 'retired'),
});

function migrationTiles(
  { cuts, switches }: MigrationSummary,
  longestGapMs: number | null | undefined,
): Content {
  const rows = cuts.reduce((n, c) => n + c.rows, 0);
  const mismatches = cuts.reduce((n, c) => n + c.mismatches, 0);
  const gaps = switches.map((s) => s.measuredGapMs ?? s.writeGapMs).filter((g) => g !== undefined);
  const validations = counted(cuts.length, 'validation');
  const compared =
    mismatches === 0
      ? tile('Rows compared', formatCount(rows), `no differences in ${validations}`, 'good')
      : tile(
          'Rows that differ',
          formatCount(mismatches),
          `out of ${formatCount(rows)} compared in ${validations}`,
          'bad',
        );
  const gapMs = Math.max(...gaps);
  const gapNote = gaps.length === 1 ? '' : `longest of ${gaps.length}, including any rollbacks`;
  return [
    cuts.length > 0 && compared,
    // The longest gap of the run already has a tile.
    gaps.length > 0 && gapMs !== longestGapMs && tile('Cutover write gap', ms(gapMs), gapNote),
  ];
}
