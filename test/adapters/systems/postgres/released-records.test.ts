import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { nodeSpec } from '../../../../core/index.js';
import { createSampleCluster } from '../../../../lab/postgres/cluster.js';
import type { SampleCluster } from '../../../../lab/postgres/sample-cluster.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { createHostContext } from '../../../../adapters/systems/postgres/clone/host-context.js';
import { type BoundNode, readRecord } from '../../../../adapters/systems/postgres/in-place/host/locate.js';
import { readState } from '../../../../adapters/systems/postgres/in-place/state.js';
import { readSideState } from '../../../../adapters/systems/postgres/major/cutover/side-state.js';
import { latestRecord } from '../../../../adapters/systems/postgres/rehearsal/record.js';
import { createSessions } from '../../../../adapters/systems/postgres/server/sessions.js';
import { readHostState } from '../../../../adapters/systems/postgres/standby/work.js';
import { readDisks, storageServerFor } from '../../../../adapters/systems/postgres/storage/disks.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { extract, ofRelease } from '../../../releases/release.js';

const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'reader' };
const recorded = (path: string): string => ofRelease('7f9897c1', 'records', path);

let sample: SampleCluster;
beforeAll(async () => {
  sample = await createSampleCluster({ nodes: 1, synchronous: null, artifacts: [] });
});
afterAll(() => sample.destroy());

/** Copies a recorded directory next to the data directory of the sample node. */
function restore(node: string, suffix: string) {
  const machine = createHostContext(createLocalHost()(nodeSpec(sample.cluster, 'pg-1')), ctx);
  cpSync(recorded(`${node}/data.${suffix}`), `${machine.dataDir}.${suffix}`, { recursive: true });
  return machine;
}

describe('R-KEEP-2: PostgreSQL records of 7f9897c1', () => {
  it.each([
    ['source', { open: false, fence: { muted: '0/5130448' } }],
    ['destination', { open: true, opened: { direction: 'forward' } }],
  ] as const)('the bookkeeping tables of the %s after a cutover', async (side, state) => {
    const client = new Client(sample.connection('pg-1'));
    await client.connect();
    onTestFinished(() => client.end());
    await client.query(`BEGIN; ${readFileSync(recorded(`standby-start/${side}.sql`), 'utf8')}`);
    expect(await readSideState(client, side)).toMatchObject(state);
  });

  it('the checkpoints of a standby start', async () => {
    const machine = restore('standby-start/nodes/destination/new-1', 'rollgate-major');
    expect(await readHostState(machine)).toMatchObject({
      promotionLsn: '0/503CAA8',
      isPromoted: true,
      isTargetComplete: true,
      wasSourceSynchronous: false,
    });
  });

  it('the checkpoints of a storage change', async () => {
    const { host, dataDir } = restore('storage-change/nodes/pg-2', 'rollgate-storage');
    // The recording omits data directories, and with them this marker.
    writeFileSync(`${dataDir}/rollgate-new`, '');
    const site = storageServerFor(
      { host: () => host, sessions: createSessions(createSecretResolver()) },
      sample.cluster,
      'pg-1',
      ctx,
    );
    const disks = await readDisks(site, { directory: '/srv/orders/disk/pg-2', checksums: true });
    expect(disks).toMatchObject({ isCutOver: true, view: { serves: 'new', hasOther: true } });
    expect(disks.view.isOldPartial).toBeUndefined();
  });
});

it.each([
  ['pg-1', { decision: 'open', verified: 'yes', resumed: 'yes' }],
  ['pg-2', { exposed: 'yes', takeover: 'vetoed' }],
  ['pg-3', { proven: 'yes' }],
])('R-KEEP-2: the in-place records of 1a2bcf69 on %s before finalization', async (node, progress) => {
  extract(ofRelease('1a2bcf69', 'records/in-place/nodes.tar.gz'), sample.directory);
  // The scripts run as the server's user.
  execFileSync('chmod', ['-R', 'a+rX', `${sample.directory}/nodes`]);
  const dataDir = `${sample.directory}/nodes/${node}/data`;
  const old = { ...createHostContext(createLocalHost()(nodeSpec(sample.cluster, 'pg-1')), ctx), dataDir };
  expect(await readState(old)).toMatchObject({
    ...progress,
    record: { from: '17.10', layout: { primary: 'pg-1', mode: 'link', replicas: ['pg-2'], spare: 'pg-3' } },
  });
  expect(await readRecord({ old, stateDir: `${dataDir}.rollgate-host-18` } as BoundNode)).toMatchObject({
    releases: { old: '17.10', new: '18.4' },
    paths: { oldData: `/srv/orders/${node}/data` },
  });
});

it('R-KEEP-2: the rehearsal record of d07e0bda', async () => {
  // A record applies only to the major version that was rehearsed.
  const rehearsed = await createSampleCluster({
    nodes: 1,
    version: '13.23',
    synchronous: null,
    artifacts: [],
  });
  onTestFinished(() => rehearsed.destroy());
  const host = createLocalHost();
  const { dataDir } = createHostContext(host(nodeSpec(rehearsed.cluster, 'pg-1')), ctx);
  cpSync(
    ofRelease('d07e0bda', 'records/rehearsal/nodes/pg-1/data.rollgate-rehearsal.json'),
    `${dataDir}.rollgate-rehearsal.json`,
  );
  const sessions = createSessions(createSecretResolver());
  expect(await latestRecord({ host, sessions }, rehearsed.cluster, ctx)).toMatchObject({
    to: '18.4',
    outageMs: 2927,
    // Only `template1` has the same schema as in the rehearsed cluster.
    changed: ['shop', 'postgres'],
  });
});
