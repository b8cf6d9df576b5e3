import { duration, formatMs } from '../../../../../core/format.js';
import type { Obstacle } from '../../../../../core/index.js';
import type { InPlaceRequest } from '../../../../../core/ports/in-place.js';
import { runChecked } from '../../clone/host-context.js';
import type { Member } from '../../clone/members.js';
import { checkCompatibility } from '../../compatibility/check.js';
import { versionOf } from '../../compatibility/detect.js';
import type { Findings } from '../../scratch/restore.js';
import type { SchemaSize } from '../../scratch/schema-size.js';
import type { Sessions } from '../../server/sessions.js';
import type { UpgradeNode } from '../host/index.js';

export async function installedRelease({ old, paths }: UpgradeNode): Promise<string | undefined> {
  const script = '[ ! -x "$1/initdb" ] || "$1/postgres" --version';
  return /\) (\S+)/.exec(
    await runChecked(old, 'run the new binaries', { script, args: [paths.newBin] }),
  )?.[1];
}

const extensionHint =
  'If only the new version of an extension rejects an object, acknowledge this risk. pg_upgrade keeps the installed version, the trial step tests that, and the object then only prevents ALTER EXTENSION UPDATE.';

/** Runs the compatibility checks with the binaries that are installed so far. The first node is the primary. */
export async function checkNewVersion(
  sessions: Sessions,
  primary: Member,
  nodes: readonly [UpgradeNode, ...UpgradeNode[]],
  { schemas, isBlocked }: { readonly schemas: readonly SchemaSize[]; readonly isBlocked: boolean },
): Promise<Findings & { readonly from: string; readonly to: string }> {
  const [{ old, change }] = nodes;
  const releases = await Promise.all(nodes.map(installedRelease));
  const offered = async () =>
    old.host.has('majors') ? old.host.majors.release?.(change, old.ctx) : undefined;
  const versions = { from: await versionOf(primary), to: releases[0] ?? (await offered()) ?? change.to };
  const whyMissing = `PostgreSQL ${change.to} is not yet installed on ${old.id}. The trial step tests the schema before the outage`;
  const { obstacles, notes } = await checkCompatibility(sessions, primary, {
    ...versions,
    method: 'in-place',
    schemas,
    installations: nodes.flatMap((node, i) =>
      releases[i] ? { hostCtx: node.old, bin: node.paths.newBin } : [],
    ),
    whyNotRestored: isBlocked ? 'other checks have failed' : releases[0] ? undefined : whyMissing,
  });
  return {
    ...versions,
    notes,
    obstacles: obstacles.map((o) =>
      o.code === 'PG_SCHEMA_INCOMPATIBLE' ? { ...o, remedy: `${o.remedy} ${extensionHint}` } : o,
    ),
  };
}

/** Offers the choice between a longer pause and slower queries. `conversionMs` excludes the rebuild. */
export function rebuildRisks(
  { maxPauseMs = Infinity }: InPlaceRequest,
  conversionMs: number,
  rebuildMs: number,
): Obstacle[] {
  if (rebuildMs === 0 || conversionMs + rebuildMs <= maxPauseMs) return [];
  return [
    {
      code: 'PG_REINDEX_PAUSE',
      message: `the new version invalidates indexes, and rebuilding them would extend the write pause to about ${formatMs(conversionMs + rebuildMs)}, but its limit is ${duration(maxPauseMs)}`,
      remedy:
        'Raise the limit with --max-write-pause, or acknowledge this risk to rebuild the indexes after clients resume. Until then, queries cannot use them and may be much slower.',
      acceptAs: 'deferred-reindex',
    },
  ];
}
