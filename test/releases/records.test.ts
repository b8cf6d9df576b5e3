import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, describe, expect, it } from 'vitest';
import { type NodeSpec, type ProbeKey } from '../../core/index.js';
import { ClusterSpec } from '../../core/spec.js';
import type { Train } from '../../core/train/state.js';
import { lockFileOf } from '../../adapters/hosts/local/lock-file.js';
import { readLockHolder as holderOf } from '../../adapters/hosts/records/run-lock.js';
import { createLocalHost } from '../../adapters/hosts/local/host.js';
import { readJournal } from '../../adapters/hosts/local/journal.js';
import { guardedOps as lastStep } from '../../adapters/hosts/local/guarded-ops.js';
import { layoutOf } from '../../adapters/hosts/local/layout.js';
import { readMode } from '../../adapters/hosts/local/mode.js';
import { readSignalOf as readSignal } from '../support/hosts/standby-signal.js';
import { probeLayoutAt } from '../../activities/probe/files.js';
import { computeLedger } from '../../activities/probe/ledger.js';
import { readRecord } from '../../activities/probe/record.js';
import { renderTrainHtml } from '../../activities/report/html/train/page.js';
import { PipelineSummary } from '../../activities/report/pipeline-schema.js';
import { Summary } from '../../activities/report/summary-schema.js';
import { extract, ofRelease, readJson } from './release.js';

const recorded = [
  {
    release: '4537821',
    upgrade: ofRelease('4537821', 'records'),
    runId: '01a2a493-acf0-775e-ad8a-4108f3b2c4c2',
    cluster: 's-r547nuir',
    token: 1798057986904,
  },
  {
    release: '7f9897c1',
    upgrade: ofRelease('7f9897c1', 'records/upgrade'),
    runId: '01a2b619-e6fb-7218-8d35-65aeb4fcf0d6',
    cluster: 's-9difolx8',
    token: 1798351501197,
  },
  {
    release: '1a2bcf69',
    upgrade: ofRelease('1a2bcf69', 'records/upgrade'),
    runId: '01a2d0a0-9b79-7dca-877a-578d8352e7fe',
    cluster: 's-sl9bhorj',
    token: 1798796559339,
  },
  {
    release: 'd07e0bda',
    upgrade: ofRelease('d07e0bda', 'records/upgrade'),
    runId: '01a2fc08-646a-7e8f-a967-8103d684e581',
    cluster: 's-qv1oizoz',
    token: 1799524749454,
  },
];

const directory = mkdtempSync(join(tmpdir(), 'rollgate-stored-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** A node whose directory is a copy of the recorded one. */
function nodeIn(records: string, id: string): NodeSpec {
  const copy = mkdtempSync(join(directory, 'node-'));
  cpSync(join(records, 'nodes', id), copy, { recursive: true, verbatimSymlinks: true });
  return { id, group: 'default', address: '127.0.0.1:1', host: { kind: 'local', directory: copy } };
}
const context = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'reader' };

describe.each(recorded)(
  'R-KEEP-2: on-host records of $release during a switchover',
  ({ upgrade, runId, cluster, token: latest }) => {
    const node = (id: string): NodeSpec => nodeIn(upgrade, id);

    it('name the run that holds the lock', async () => {
      expect(await holderOf(lockFileOf(layoutOf(node('pg-1'))))).toMatchObject({ runId, cluster });
    });

    it('keep the old primary fenced', async () => {
      const signal = await readSignal(createLocalHost(), node('pg-1'), context);
      expect(signal).toMatchObject({ standby: true, guard: { runId, was: 'primary', heir: 'pg-2' } });
      expect(await readSignal(createLocalHost(), node('pg-2'), context)).toEqual({ standby: true });
    });

    it('reject an older fencing token', async () => {
      const claim = (token: number) => lastStep(layoutOf(node('pg-1')), { ...context, token }).claim();
      await expect(claim(latest - 1)).rejects.toMatchObject({ code: 'EFFECT_OVERTAKEN' });
      await claim(latest);
      await claim(latest + 1);
    });

    it('list the changes', async () => {
      const actions = (await readJournal(layoutOf(node('pg-2')))).map((line) => line.action);
      expect(actions).toEqual(expect.arrayContaining(['install', 'start', 'stop']));
    });
  },
);

it('R-KEEP-2: the formation checkpoint of 4537821 is read', async () => {
  const node = nodeIn(ofRelease('4537821', 'records'), 'etcd-1');
  expect(await readMode(layoutOf(node))).toMatchObject({
    mode: 'preparing',
    checkpoint: 'snapshot-saved',
    wasRunning: true,
  });
});

describe('R-KEEP-2: records that 7f9897c1 introduced', () => {
  const records = (...path: string[]) => ofRelease('7f9897c1', 'records', ...path);

  it('the checkpoint of a growth', async () => {
    expect(await readMode(layoutOf(nodeIn(records('growth'), 'pg-2')))).toMatchObject({
      mode: 'cluster',
      checkpoint: 'admitted',
    });
  });

  it.each(['growth', 'storage-change', 'standby-start'])('the summary of a %s', (kind) => {
    const summary = readJson(records(kind, 'summary.json')) as object;
    expect(Summary.parse(summary)).toMatchObject(summary);
  });

  it.each(readdirSync(records('train')))('the train state %s', (file) => {
    const train = readJson(records('train', file)) as Train;
    const page = renderTrainHtml(train, '2027-01-01T00:00:00.000Z');
    const clusters = Object.keys(train.progress.clusters);
    expect(clusters.length).toBeGreaterThan(0);
    for (const name of clusters) expect(page).toContain(name);
  });
});

describe('R-KEEP-2: records that 1a2bcf69 introduced', () => {
  const records = (...path: string[]) => ofRelease('1a2bcf69', 'records', ...path);

  it('the job of a maintenance task', async () => {
    extract(records('maintenance/nodes.tar.gz'), directory);
    const { tasks } = createLocalHost()(nodeIn(directory, 'pg-3'));
    expect(await tasks.jobState('20270101T094538.325Z-c44ae280-pg-3-command', context)).toMatchObject({
      kind: 'exited',
      exitCode: 0,
      output: 'patched',
    });
  });

  it.each(['in-place', 'maintenance'])('the %s summary', (kind) => {
    const summary = readJson(records(kind, 'summary.json')) as object;
    expect(Summary.parse(summary)).toMatchObject(summary);
  });
});

describe('R-KEEP-2: records that d07e0bda introduced', () => {
  const records = (...path: string[]) => ofRelease('d07e0bda', 'records', ...path);

  it('a run that `rollgate recover` revoked is rejected, and other runs are accepted', async () => {
    const layout = layoutOf(nodeIn(records('recover'), 'pg-1'));
    const claim = (runId: string) => lastStep(layout, { ...context, runId, token: 1799524757145 }).claim();
    await expect(claim('01a2fc08-646a-7e8f-a967-8103d684e581')).rejects.toMatchObject({
      code: 'RUN_RECOVERED',
    });
    await claim('another-run');
  });

  it.each(readdirSync(records('summaries')))('the summary %s', (file) => {
    const summary = readJson(records('summaries', file)) as object;
    const schema = file === 'pipeline.json.gz' ? PipelineSummary : Summary;
    expect(schema.parse(summary)).toMatchObject(summary);
  });
});

describe.each(recorded)('R-KEEP-2: the write evidence of $release', ({ release, upgrade }) => {
  it('the summary matches the current schema', () => {
    const summary = Summary.parse(readJson(join(upgrade, 'summary.json')));
    expect(summary).toMatchObject({ run: { outcome: 'completed' }, writes: { lost: 0 } });
  });

  it('the journals of its probe give the same ledger', async () => {
    const probe = join(directory, release);
    cpSync(join(upgrade, 'probe'), probe, { recursive: true });
    for (const file of readdirSync(probe).filter((name) => name.endsWith('.gz'))) {
      writeFileSync(join(probe, file.replace(/\.gz$/, '')), gunzipSync(readFileSync(join(probe, file))));
    }
    const config = readJson(join(probe, 'config.json')) as { runId: string; cluster: unknown };
    expect(ClusterSpec.parse(config.cluster).nodes).toHaveLength(3);
    const record = await readRecord(probeLayoutAt(probe), Date.now());
    const ledger = await computeLedger({
      ...record,
      runId: config.runId,
      async *readBack(): AsyncGenerator<ProbeKey> {
        for (const [writer, journal] of record.writers.entries()) {
          for await (const steps of journal) {
            for (const { kind, seq } of steps) {
              if (kind === 'acknowledged') yield { runId: config.runId, writer, seq };
            }
          }
        }
      },
    });
    const { writes } = Summary.parse(readJson(join(upgrade, 'summary.json')));
    expect(ledger).toMatchObject({ acknowledged: writes?.acknowledged, lost: 0 });
  });
});
