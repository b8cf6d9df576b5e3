import { listed } from '../../../../../core/index.js';
import type { FollowUp } from '../../../../../core/ports/consumers.js';
import { loadScript } from '../../../../shell/load-script.js';
import { outputLines } from '../../../../shell/output.js';
import { type HostContext, runChecked } from '../../clone/host-context.js';

const script = loadScript(import.meta.url, './find-jobs.sh');

const places = [
  '/etc/crontab',
  ...['d', 'hourly', 'daily', 'weekly', 'monthly'].map((period) => `/etc/cron.${period}`),
  '/etc/systemd/system',
  '/etc/tmpfiles.d',
  '/usr/local/bin',
  '/usr/local/sbin',
  '/usr/lib/postgresql',
];

/** Reports the jobs that name the old version. A backup job can otherwise stop working without an error. */
export async function outdatedJobs(hostCtx: HostContext, from: string): Promise<FollowUp[]> {
  // Only a host with installed services has jobs of its own.
  if (!hostCtx.host.has('majors')) return [];
  const major = String(parseInt(from, 10));
  const jobs = outputLines(
    await runChecked(hostCtx, 'find scheduled jobs', { script, args: [major, ...places] }),
  );
  if (jobs.length === 0) return [];
  return [
    {
      what: `These jobs, scripts and links on ${hostCtx.id} mention PostgreSQL ${major}, and can stop working after the upgrade without an error: ${listed(jobs, 10)}`,
      command: 'adapt them to the new version, and run each backup job once',
    },
  ];
}
