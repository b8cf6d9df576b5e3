import { duration } from '../../../../core/format.js';
import {
  type ClusterSpec,
  type EffectContext,
  type Obstacle,
  RollgateError,
} from '../../../../core/index.js';
import type { BackupFindings, BackupHandover, BackupToolFacet } from '../../../../core/ports/backup-tool.js';
import { createScripts } from '../../../shell/scripts.js';
import { queryPrimary } from '../clone/members.js';
import { ifReachable } from '../server/primary.js';
import { settingsOf } from '../server/sessions.js';
import type { StandbyDependencies } from '../standby/target-node.js';
import { commandTool } from './commands.js';
import { pgBackRestTool } from './pgbackrest/tool.js';
import type { BackupSettings } from './settings.js';
import type { Tool } from './tool.js';
import { targetBackup } from './target.js';

export function createBackupTool(dependencies: StandbyDependencies): BackupToolFacet {
  const deps = { ...dependencies, scripts: createScripts() };
  const primaryOf = (cluster: ClusterSpec) => queryPrimary(deps.sessions, cluster);
  const toolOf = (cluster: ClusterSpec, ctx: EffectContext, backup = requireSettings(cluster)): Tool =>
    backup.tool === 'pgbackrest'
      ? pgBackRestTool({ deps, cluster, backup, ctx })
      : commandTool({ deps, cluster, backup, ctx });
  const newTool = (handover: BackupHandover, ctx: EffectContext) =>
    toolOf(handover.destination, ctx, targetBackup(handover));
  return {
    isConfigured: (cluster) => cluster.settings['backup'] !== undefined,
    async inspect(cluster, ctx) {
      // Other checks report a missing primary, and a run that recovers one must not depend on the backups.
      const primary = await ifReachable(primaryOf(cluster));
      if (!primary) return { obstacles: [], notes: [] };
      return toolOf(cluster, ctx)
        .status(primary)
        .then((status) => assess(cluster, status), reportAs(staleBackup));
    },
    inspectHandover: (handover, to, ctx) =>
      primaryOf(handover.source)
        .then((primary) => newTool(handover, ctx).check(handover, primary, to))
        .then(
          ({ obstacles, notes }) => ({ obstacles, notes: [...notes, ...handoverNotes(handover)] }),
          reportAs((message, remedy) => ({ code: 'BACKUP_SETUP', message, remedy })),
        ),
    handOver: async (handover, ctx) =>
      newTool(handover, ctx).handOver(handover, await primaryOf(handover.destination)),
    ensureBackup: async (handover, request, ctx) =>
      newTool(handover, ctx).ensureBackup(handover, await primaryOf(handover.destination), request),
    async verify(cluster, ctx) {
      if (await toolOf(cluster, ctx).isRecoverable(await primaryOf(cluster))) return [];
      const what = `No backup of the previous version of ${cluster.name} can be recovered up to its latest writes`;
      return [{ what, command: 'if that version stays in use, check WAL archiving and take a full backup' }];
    },
  };
}

function requireSettings(cluster: ClusterSpec): BackupSettings {
  const { backup } = settingsOf(cluster);
  if (backup) return backup;
  throw new RollgateError(
    'BACKUP_FAILED',
    `the cluster file of ${cluster.name} names no backup tool`,
    `Add settings.backup to ${cluster.name}.`,
  );
}

const handoverNotes = ({ method, destination: { name } }: BackupHandover): string[] =>
  method === 'in-place'
    ? []
    : [
        `the run takes a full backup of ${name} before the cutover, and verifies before finalization that it still exists`,
      ];

const staleBackup = (message: string, remedy: string): Obstacle => ({
  code: 'BACKUP_STALE',
  message,
  remedy,
  acceptAs: 'stale-backup',
});

const reportAs =
  (obstacle: typeof staleBackup) =>
  (error: unknown): BackupFindings => {
    if (!(error instanceof RollgateError)) throw error;
    return { obstacles: [obstacle(error.message, error.remedy)], notes: [] };
  };

function assess(
  cluster: ClusterSpec,
  { latest, isRunning }: Awaited<ReturnType<Tool['status']>>,
): BackupFindings {
  const { maxAge } = requireSettings(cluster);
  const obstacles: Obstacle[] = [];
  const last = latest
    ? `the last backup of ${cluster.name} finished at ${latest.finishedAt}`
    : `${cluster.name} has no backup`;
  const isRecent = latest && Date.now() - Date.parse(latest.finishedAt) <= maxAge;
  if (!isRecent)
    obstacles.push(
      staleBackup(`${last}, but settings.backup.maxAge is ${duration(maxAge)}`, 'Take a backup.'),
    );
  if (isRunning)
    obstacles.push({
      code: 'PG_BACKUP_IN_PROGRESS',
      message: `a backup of ${cluster.name} is running`,
      remedy: 'Wait until it has finished, because the run could abort it.',
    });
  return { obstacles, notes: isRecent ? [last] : [] };
}
