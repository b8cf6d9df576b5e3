import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { errorCode } from '../../../adapters/util/errors.js';

/** CPU time in milliseconds by kind of process, such as `new-1 walsender`. */
export type CpuProfile = ReadonlyMap<string, number>;

/** `USER_HZ` is 100 on all common Linux architectures. */
const msPerTick = 10;

/** Starts a profile of the host's processes, and returns the function that ends it. It is empty without `/proc`. */
export function startCpuProfile(): () => CpuProfile {
  const before = readProcesses();
  return () => {
    const profile = new Map<string, number>();
    for (const [pid, { kind, cpuMs }] of readProcesses())
      profile.set(kind, (profile.get(kind) ?? 0) + cpuMs - (before.get(pid)?.cpuMs ?? 0));
    return profile;
  };
}

/** Formats the CPU time per commit of the kinds of process that used at least 1% of the total. */
export function describeProfiles(profiles: readonly CpuProfile[], commits: number): string {
  const totals = new Map<string, number>();
  for (const [kind, ms] of profiles.flatMap((profile) => [...profile]))
    totals.set(kind, (totals.get(kind) ?? 0) + ms);
  const totalMs = [...totals.values()].reduce((sum, ms) => sum + ms, 0);
  return [['total', totalMs] as const, ...[...totals].sort(([, a], [, b]) => b - a)]
    .filter(([, ms]) => ms >= totalMs / 100)
    .map(([kind, ms]) => `${kind} ${Math.round((1000 * ms) / commits)}`)
    .join(', ');
}

function readProcesses(): Map<string, { kind: string; cpuMs: number }> {
  const processes = new Map<string, { kind: string; cpuMs: number }>();
  const pids = existsSync('/proc') ? readdirSync('/proc').filter((name) => /^\d+$/.test(name)) : [];
  for (const pid of pids) {
    try {
      const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
      // The fields `utime` and `stime` follow the command name, which can contain spaces.
      const [user, system] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 14).map(Number);
      const kind = kindOf(pid, readFileSync(`/proc/${pid}/cmdline`, 'utf8'));
      processes.set(pid, { kind, cpuMs: ((user ?? 0) + (system ?? 0)) * msPerTick });
    } catch (error) {
      // The process has exited since it was listed.
      if (!['ENOENT', 'ESRCH'].includes(errorCode(error) ?? '')) throw error;
    }
  }
  return processes;
}

function kindOf(pid: string, command: string): string {
  if (pid === String(process.pid)) return 'clients';
  const [, node, title] = /^postgres: (\S+): (.*)/.exec(command) ?? [];
  if (node !== undefined && title !== undefined) {
    const role = /walsender|walwriter|apply worker|^rollgate /.exec(title)?.[0];
    if (role === 'rollgate ') return `${node} rollgate sessions`;
    return `${node} ${role ?? (/\(\d+\)/.test(title) ? 'backends' : 'other')}`;
  }
  if (command === '') return 'kernel';
  if (command.includes('worker-main')) return 'worker';
  if (command.includes('probe/main')) return 'probe';
  return command.includes('start-dev') ? 'Temporal' : 'other';
}
