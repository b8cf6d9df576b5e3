import { type NodeSpec, RollgateError } from '../../../../core/index.js';
import type { StoredBackup } from '../../../../core/ports/backup-tool.js';
import type { Member } from '../clone/members.js';
import { archiverOf } from '../server/archiver.js';
import { testArchiving } from '../server/test-archiving.js';
import {
  databaseHost,
  dedicatedHost,
  hasBackupJob,
  jobDirectory,
  runBackupJob,
  runOnHost,
} from './backup-host.js';
import type { CommandSettings } from './settings.js';
import type { Tool, ToolContext } from './tool.js';

export function commandTool({ deps, cluster, backup, ctx }: ToolContext<CommandSettings>): Tool {
  const hostOf = (node: NodeSpec) => {
    const host = databaseHost(deps.scripts, deps.host(node), ctx);
    return backup.host ? dedicatedHost(deps.scripts, backup.host, host) : host;
  };
  const variables = ({ spec, settings, identity }: Member) => ({
    ROLLGATE_CLUSTER: cluster.name,
    ROLLGATE_ADDRESS: spec.address,
    ROLLGATE_DATA_DIR: settings['data_directory'] ?? '',
    ROLLGATE_MAJOR: String(parseInt(settings['server_version'] ?? '', 10)),
    ROLLGATE_SYSTEM_ID: identity,
  });
  const run = async (primary: Member, key: 'latest' | 'running' | 'handOver', script = '"$@"') => {
    const args = backup[key];
    return args
      ? runOnHost(hostOf(primary.spec), `run settings.backup.${key}`, {
          script,
          args,
          env: variables(primary),
        })
      : '';
  };
  const readLatest = async (primary: Member) => parseLatest((await run(primary, 'latest')).trim());
  return {
    status: async (primary) => ({
      latest: await readLatest(primary),
      isRunning: (await run(primary, 'running', 'if "$@" >/dev/null; then echo; else [ $? = 1 ]; fi')) !== '',
    }),
    async check({ method, source }) {
      const args = [backup.latest, backup.take, backup.handOver ?? []].flatMap((command) =>
        command.slice(0, 1),
      );
      const script =
        'for name; do [ -x "$(command -v "$name")" ] || { echo "$name is not an executable file" >&2; exit 1; }; done';
      for (const host of (method === 'in-place' ? source : cluster).nodes.map(hostOf)) {
        await runOnHost(host, 'find the backup commands', { script, args });
        await jobDirectory(host, cluster.name);
      }
      const note =
        'settings.backup has no handOver command, so the tool must accept a new system identifier without preparation, which Barman does not';
      return { obstacles: [], notes: method === 'in-place' && !backup.handOver ? [note] : [] };
    },
    async handOver(_, primary) {
      await hostOf(primary.spec).lock.claim(ctx);
      await run(primary, 'handOver');
    },
    async ensureBackup(_, primary, { startedAt, known }) {
      const host = hostOf(primary.spec);
      const previous = (await hasBackupJob(host, cluster.name)) ? undefined : await readLatest(primary);
      if (previous && previous.finishedAt >= (known?.finishedAt ?? startedAt)) return known ?? previous;
      await runBackupJob(host, cluster.name, {
        script: '"$@" >/dev/null',
        args: backup.take,
        env: variables(primary),
      });
      const latest = await readLatest(primary);
      const isRecent = latest && Date.parse(latest.finishedAt) > Date.parse(startedAt) - maxClockSkewMs;
      if (isRecent && latest.finishedAt !== previous?.finishedAt) return latest;
      throw new RollgateError(
        'BACKUP_FAILED',
        `settings.backup.take succeeded on ${host.node.id}, but settings.backup.latest reports no new backup`,
        'Make sure that both commands refer to the new version, and that the first waits for the backup to finish.',
      );
    },
    isRecoverable: async (primary) =>
      (archiverOf(primary) === '' || (await testArchiving(primary, ctx)).isArchived) &&
      (await readLatest(primary)) !== undefined,
  };
}

const maxClockSkewMs = 60_000;

function parseLatest(text: string): StoredBackup | undefined {
  if (text === '') return undefined;
  const isoMs = /^\d{4}-.*:.*(Z|[+-]\d\d(:?\d\d)?)$/.test(text) ? Date.parse(text) : NaN;
  const ms = /^\d+(\.\d+)?$/.test(text) ? Number(text) * 1000 : isoMs;
  // A time in the future would count as a backup of the new version.
  if (ms <= Date.now() + maxClockSkewMs) return { finishedAt: new Date(ms).toISOString() };
  throw new RollgateError(
    'BACKUP_FAILED',
    'settings.backup.latest did not print a time in the past',
    'Print only one time, in Unix seconds or in a format such as 2026-01-31T04:00:00Z.',
  );
}
