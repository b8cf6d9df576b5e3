import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { fakeRun, type RecordedControl } from '../../support/client/fake-client.js';
import { rollgate } from '../../support/client/rollgate.js';
import { rolling } from '../../support/client/run-states.js';
import { specFile } from '../../support/client/spec-file.js';

const { directory, file, remove } = specFile();
afterAll(remove);

const window = { from: '10:00', to: '16:00', timezone: 'Europe/Berlin' };
const freezes = [{ from: '2026-12-18', to: '2027-01-05' }];

/** Writes a spec file in which the cluster has a maintenance window and the named upgrade has a freeze. */
function files(upgrade: string): string {
  const path = join(directory, `${upgrade}.yaml`);
  const text = readFileSync(file, 'utf8')
    .replace('  nodes:', `  windows: [${JSON.stringify({ ...window, reserve: '1m' })}]\n  nodes:`)
    .replace('orders-17.10', upgrade)
    .replace('to: "17.10"', `to: "17.10", freezes: ${JSON.stringify(freezes)}`);
  writeFileSync(path, text);
  return path;
}

async function runCli(argv: string[], state = rolling()) {
  const told: RecordedControl[] = [];
  const client = { get: () => Promise.resolve(fakeRun([state], told)) };
  return { ...(await rollgate(argv, { client })), told };
}

describe('R-TRAIN-2: maintenance window commands', () => {
  it('proceed requires a reason', async () => {
    expect(await runCli(['proceed', 'orders'])).toMatchObject({ code: 2, told: [] });
    expect((await runCli(['proceed', 'orders', '--reason', 'urgent', '--by', 'ann'])).told).toEqual([
      { action: 'proceed', input: { by: 'ann', reason: 'urgent' } },
    ]);
  });

  it("reschedule sends the files' calendars, and keeps the run's if its spec is absent", async () => {
    const cluster = { windows: [{ ...window, reserve: 60_000 }] };
    const state = rolling({ calendars: { run: { windows: [window] }, cluster: {} } });
    const own = await runCli(['reschedule', 'orders', '-f', files(state.spec.upgrade.name)], state);
    expect(own.told.map((t) => t.input.calendars)).toEqual([{ run: { freezes }, cluster }]);
    const other = await runCli(['reschedule', 'orders', '-f', files('another')], state);
    expect(other.told.map((t) => t.input.calendars)).toEqual([{ run: { windows: [window] }, cluster }]);
    expect(other.stderr).toContain('RollingUpgrade "orders-17.10"');
  });

  it('reschedule points to train update if the run belongs to a train', async () => {
    const client = { get: () => Promise.resolve({ ...fakeRun([rolling()], []), train: 'spring' }) };
    const { stderr } = await rollgate(['reschedule', 'orders', '-f', files('another')], { client });
    expect(stderr).toMatch(/train spring.*rollgate train update/);
  });
});
