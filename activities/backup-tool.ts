import { type ClusterSpec, type EffectContext, RollgateError } from '../core/index.js';
import type { BackupFindings, BackupHandover, BackupToolFacet } from '../core/ports/backup-tool.js';
import type { MajorTarget } from '../core/run/backup-activities.js';
import type { InPlaceRunSpec } from '../core/kinds/in-place-upgrade/types.js';
import { type ActivityDependencies, changing, reading, requireFacet } from './effect.js';
import { facetOf, requestOf } from './kinds/in-place-upgrade/job.js';
import { isOldPrimaryUp } from './kinds/in-place-upgrade/old-primary.js';

const noFindings: BackupFindings = { obstacles: [], notes: [] };

export function backupToolOf(
  deps: ActivityDependencies,
  source: ClusterSpec,
  destination = source,
): BackupToolFacet | undefined {
  const facet = source.system === destination.system ? deps.system(source).backupTool : undefined;
  return [source, destination].some((cluster) => facet?.isConfigured(cluster)) ? facet : undefined;
}

export const inspectBackups = async (deps: ActivityDependencies, cluster: ClusterSpec, ctx: EffectContext) =>
  (await backupToolOf(deps, cluster)?.inspect(cluster, ctx)) ?? noFindings;

export const inspectHandover = async (
  deps: ActivityDependencies,
  handover: BackupHandover,
  to: string,
  ctx: EffectContext,
) =>
  (await backupToolOf(deps, handover.source, handover.destination)?.inspectHandover(handover, to, ctx)) ??
  noFindings;

export const inPlaceHandover = (deps: ActivityDependencies, spec: InPlaceRunSpec): BackupHandover => ({
  source: spec.cluster,
  destination: facetOf(deps, spec).upgraded(requestOf(spec)),
  method: 'in-place',
});

async function handOver(deps: ActivityDependencies, input: MajorTarget, ctx: EffectContext) {
  if (!('pair' in input) && (await isOldPrimaryUp(deps, input, ctx)))
    throw new RollgateError(
      'BACKUP_FAILED',
      `cannot hand over the backups, because ${input.layout.primary} still runs the previous version`,
      'Complete the cutover first.',
    );
  const handover: BackupHandover =
    'pair' in input
      ? { ...input.pair, method: input.start ? 'standby' : 'rows' }
      : inPlaceHandover(deps, input);
  const facet = requireFacet(deps.system(handover.source), 'backupTool');
  await facet.handOver(handover, ctx);
  return { facet, handover };
}

export const createBackupToolActivities = (deps: ActivityDependencies) => ({
  ...reading(deps, {
    async verifyOldBackups(input, ctx) {
      const cluster = 'pair' in input ? input.pair.source : input.cluster;
      return (await backupToolOf(deps, cluster)?.verify(cluster, ctx)) ?? [];
    },
  }),
  ...changing(deps, {
    async handOverBackups(input, ctx) {
      await handOver(deps, input, ctx);
    },
    async ensureBackup(input, ctx) {
      const { facet, handover } = await handOver(deps, input, ctx);
      return facet.ensureBackup(handover, input, ctx);
    },
  }),
});
