import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { awaitedApproval, currentFailure, outcomeOf, type RunState } from '../../../core/index.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { type SampleCluster, until } from '../../../lab/postgres/sample-cluster.js';
import { dataOf, newDisk } from '../../../lab/postgres/storage.js';
import { startInPlace } from '../../../lab/scenario/crash/postgres-in-place.js';
import { inspectNodes } from '../../../lab/scenario/leftovers.js';
import { runOn, type ScenarioContext } from '../../../lab/scenario/run.js';
import { addFile, listedFiles, loseProbeWrite } from '../../support/postgres/kept-data.js';

const ids = ['pg-1', 'pg-2', 'pg-3'];
const ownFiles = ['dumps/roles.sql', 'archive.sh', 'server.cer', 'server.key'];

async function make(where: { name: string; directory: string }): Promise<SampleCluster> {
  const sample = await createSampleCluster({
    ...where,
    version: '14.23',
    artifacts: ['18.4'],
    settings: { archive_mode: 'on', archive_command: 'test ! -e ../full-$(cat PG_VERSION)' },
  });
  await newDisk(sample);
  for (const id of ids)
    for (const file of ownFiles) addFile(`${dataOf(sample, id)}/${file}`, `${file} of ${id}`);
  return sample;
}

async function expectServing(sample: SampleCluster, state: RunState, version: string): Promise<void> {
  expect(state).toMatchObject({ writes: { lost: 0 }, borrowed: [], leftUndone: [] });
  expect(state.writes?.acknowledged).toBeGreaterThan(0);
  expect(await inspectNodes(sample)).toMatchObject(
    ids.map((id) => ({ id, version, primary: id === 'pg-1', ours: [], idleSlots: [] })),
  );
  for (const id of ids) {
    expect(existsSync(`${dataOf(sample, id)}.rollgate-fenced`)).toBe(false);
    for (const file of ownFiles)
      expect(readFileSync(`${dataOf(sample, id)}/${file}`, 'utf8')).toBe(`${file} of ${id}`);
  }
}

async function rollBackDuringOutage(context: ScenarioContext): Promise<void> {
  const { sample, handle } = context;
  // The conversion waits for this lock, so the request cannot arrive too late.
  const lockFile = `${dataOf(sample, 'pg-1')}.rollgate-upgrade/servers`;
  addFile(lockFile, '');
  const lock = spawn('flock', [lockFile, 'sh', '-c', 'echo; cat']);
  try {
    await once(lock.stdout, 'data');
    const placeholder = `${dataOf(sample, 'pg-2')}.rollgate-old-14`;
    await context.until('all nodes are fenced', () => existsSync(placeholder));
    addFile(`${placeholder}/outage.dump`, 'written during the outage');
    await handle.rollback({ by: 'the test' });
    await until('the rollback has started', () =>
      Promise.resolve(context.calls().some(({ activity }) => activity === 'reconcileInPlace')),
    );
  } finally {
    lock.stdin.end();
  }
  await context.until('the run has rolled back', (state) => outcomeOf(state) === 'rolled-back');
  const state = await handle.result();
  await expectServing(sample, state, '14.23');
  expect(listedFiles(state.followUps)).toEqual(['outage.dump']);
}

async function finalizeAfterFailedChecks(context: ScenarioContext): Promise<void> {
  const { sample, handle } = context;
  const expectDataKept = async (code: string): Promise<void> => {
    await context.until(code, (s) => s.status.kind === 'blocked' && currentFailure(s)?.code === code);
    for (const id of ids) expect(existsSync(`${dataOf(sample, id)}.rollgate-fenced/base`)).toBe(true);
  };
  const { plan } = await context.until(
    'finalization needs approval',
    (s) => awaitedApproval(s) !== undefined,
  );
  expect(plan?.inPlace?.layout.mode).toBe('link');
  addFile(`${dataOf(sample, plan?.inPlace?.layout.spare ?? '')}/backups/nightly.dump`, 'at the old path');
  const archiveFull = `${dataOf(sample, 'pg-1')}/../full-18`;
  addFile(archiveFull, '');
  const restoreWrite = await loseProbeWrite(sample, 'pg-1');

  await handle.approve({ by: 'the test', planHash: plan?.hash });
  await expectDataKept('ARCHIVING_FAILED');
  rmSync(archiveFull);
  await handle.retry({ by: 'the test' });
  await expectDataKept('WRITES_LOST');
  await restoreWrite();
  await handle.retry({ by: 'the test' });
}

it("an in-place upgrade rolls back, then finalizes only after its checks pass, and keeps the operator's files", async () => {
  await runOn(
    { make, start: (client, cluster) => startInPlace(client, cluster, { transferMode: 'link' }) },
    {
      inventory: true,
      async during(context) {
        await rollBackDuringOutage(context);
        await context.startAgain();
        await finalizeAfterFailedChecks(context);
      },
      async after({ sample }, { state }) {
        expect(outcomeOf(state)).toBe('completed');
        await expectServing(sample, state, '18.4');
        expect(listedFiles(state.followUps)).toEqual(['backups/nightly.dump', 'outage.dump']);
      },
    },
  );
}, 1_200_000);
