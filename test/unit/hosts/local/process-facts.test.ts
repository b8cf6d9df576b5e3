import { spawn } from 'node:child_process';
import { expect, test } from 'vitest';
import { inspectProcess, inspectProcessWithPs } from '../../../../adapters/hosts/local/process-facts.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';

test.each([
  ['the native lookup', inspectProcess],
  ['ps', inspectProcessWithPs],
])('R-SAGA-1: %s identifies a process and its binary, and detects its exit', async (_way, look) => {
  const began = Date.now();
  const first = spawn('sleep', ['61']);
  try {
    // spawn() can return before the kernel has set up the command line of the new program.
    await expect.poll(async () => (await look(first.pid ?? 0))?.commandLine.join(' ')).toBe('sleep 61');
    const facts = await look(first.pid ?? 0);
    expect(facts).toMatchObject({ pid: first.pid });
    expect(facts?.programs).toContain('sleep');
    // The start time is derived from a boot time in whole seconds.
    expect(facts?.startedAt.getTime()).toBeGreaterThan(began - 2000);
    expect(facts?.startedAt.getTime()).toBeLessThan(Date.now() + 2000);
    expect((await look(first.pid ?? 0))?.token).toBe(facts?.token);
    expect((await look(process.ppid))?.token).not.toBe(facts?.token);
  } finally {
    first.kill('SIGKILL');
  }
  await until('it is gone', async () => (await look(first.pid ?? 0)) === undefined);
});
