import type * as FileSystem from 'node:fs/promises';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { openHeartbeat } from '../../../activities/probe/client.js';
import { probeLayout, writeConfig } from '../../../activities/probe/files.js';
import { buildProbeHistory } from '../../../activities/probe/history.js';
import { type Journal, openJournal } from '../../../activities/probe/journal.js';
import { readRecord } from '../../../activities/probe/record.js';
import { cluster, runId } from '../../support/probe/simulated-probe.js';

/** Called with the file name after each `stat` of a journal. */
let onStat: (journal: string) => void = () => undefined;
// Earlier test files may have loaded the modules without the mock.
vi.hoisted(() => vi.resetModules());
vi.mock('node:fs/promises', async (original) => {
  const actual = await original<typeof FileSystem>();
  return {
    ...actual,
    stat: async (path: string) => {
      const facts = await actual.stat(path);
      onStat(basename(path));
      return facts;
    },
  };
});

let directory: string;
afterEach(async () => {
  // The mock may remain active for later test files.
  onStat = () => undefined;
  await rm(directory, { recursive: true, force: true });
});

test('R-PROOF-1: a snapshot of a running probe never contains a read without its write', async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-record-'));
  const layout = probeLayout(directory, runId);
  await mkdir(layout.sessions, { recursive: true });
  await writeConfig(layout, { cluster, runId, writers: 2, interval: 1, timeout: 1 });
  const claim = { session: 1, pid: process.pid, token: 'of none', host: hostname(), timeout: 1 };
  await writeFile(join(layout.sessions, '1.json'), JSON.stringify(claim));
  const beat = openHeartbeat(layout, 1);
  beat.write('works', 1000);
  beat.close();
  const [writer, other, reader] = [
    layout.writer(0),
    layout.writer(1),
    join(layout.directory, 'reader.journal'),
  ].map((path) => openJournal(path, 1, 1000)) as [Journal, Journal, Journal];
  // After each `stat`, one more write is acknowledged and read.
  const names: string[] = [];
  onStat = (name) => {
    names.push(name);
    const seq = writer.intent(1001);
    writer.outcome('acknowledged', seq, 1002);
    reader.outcome('acknowledged', reader.intent(1003), 1004, `0:${seq}`);
  };
  onStat('before');

  const record = await readRecord(layout, 2000);
  const read: string[] = [];
  const written: string[] = [];
  for await (const { kind, value } of buildProbeHistory(record, 1, (step) => step.at).operations) {
    (kind === 'read' ? read : written).push(value);
  }
  expect(names).toHaveLength(4);
  expect(read).toEqual(['0:1']);
  expect(written).toContain('0:1');
  for (const value of read) expect(written).toContain(value);
  for (const journal of [writer, other, reader]) journal.close();
});
