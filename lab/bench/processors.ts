import { cpus } from 'node:os';

/** Where the time of some work went, ms. */
export interface Spent {
  readonly ms: number;
  /** Of all cores of the machine together. */
  readonly busyMs: number;
  /** Of that, in this process. */
  readonly ownMs: number;
}

const busy = (): number => cpus().reduce((sum, { times: t }) => sum + t.user + t.nice + t.sys + t.irq, 0);

export async function spentOn(work: () => Promise<unknown>): Promise<Spent> {
  const [began, before, own] = [performance.now(), busy(), process.cpuUsage()];
  await work();
  const { user, system } = process.cpuUsage(own);
  return { ms: performance.now() - began, busyMs: busy() - before, ownMs: (user + system) / 1000 };
}

/** How busy the machine was during all of them, and the share of this process in that. */
export function describeLoad(all: readonly Spent[], own: string): string {
  const sum = (of: keyof Spent): number => all.reduce((total, spent) => total + spent[of], 0);
  const percent = (part: number, whole: number): number => Math.round((100 * part) / whole);
  return `cores ${percent(sum('busyMs'), sum('ms') * cpus().length)} % busy, ${percent(sum('ownMs'), sum('busyMs'))} % of that ${own}`;
}
