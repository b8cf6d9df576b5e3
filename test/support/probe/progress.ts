import { expect } from 'vitest';

/** Waits until the probe has completed more than `count` further writes and reads, however busy the host is. */
export async function untilProgress(
  ledger: () => Promise<{ acknowledged: number; reads: number }>,
  count: number,
): Promise<void> {
  const before = await ledger();
  await expect
    .poll(async () => {
      const { acknowledged, reads } = await ledger();
      return Math.min(acknowledged - before.acknowledged, reads - before.reads);
    })
    .toBeGreaterThan(count);
}
