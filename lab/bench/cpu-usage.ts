import { cpus } from 'node:os';

/** The elapsed time and CPU time of a benchmarked operation. */
export interface CpuSample {
  readonly ms: number;
  /** CPU time across all cores of the host. */
  readonly busyMs: number;
  /** The part of `busyMs` that this process used. */
  readonly ownMs: number;
}

const hostCpuMs = (): number =>
  cpus().reduce((sum, { times: t }) => sum + t.user + t.nice + t.sys + t.irq, 0);

export async function measureCpu(work: () => Promise<unknown>): Promise<CpuSample> {
  const [startedAt, before, usage] = [performance.now(), hostCpuMs(), process.cpuUsage()];
  await work();
  const { user, system } = process.cpuUsage(usage);
  return { ms: performance.now() - startedAt, busyMs: hostCpuMs() - before, ownMs: (user + system) / 1000 };
}

/** Formats the host's CPU utilization across the samples, and this process's share of it. */
export function describeLoad(samples: readonly CpuSample[], processLabel: string): string {
  const sum = (field: keyof CpuSample): number => samples.reduce((total, spent) => total + spent[field], 0);
  const percent = (part: number, whole: number): number => Math.round((100 * part) / whole);
  return `cores ${percent(sum('busyMs'), sum('ms') * cpus().length)} % busy, ${percent(sum('ownMs'), sum('busyMs'))} % of that ${processLabel}`;
}
