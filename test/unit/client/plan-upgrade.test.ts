import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import type { RollgateClient } from '../../../client/index.js';
import { type Plan, RollgateError } from '../../../core/index.js';
import { fakeRun } from '../../support/client/fake-client.js';
import { rollgate } from '../../support/client/rollgate.js';
import { ended, plan } from '../../support/client/run-states.js';

const directory = mkdtempSync(join(tmpdir(), 'rollgate-plan-'));
afterAll(() => rmSync(directory, { recursive: true }));

function writeDocument(kind: string, spec: object): string {
  const path = join(directory, `${kind}.json`);
  writeFileSync(
    path,
    JSON.stringify({ apiVersion: 'rollgate/v1', kind, metadata: { name: 'orders' }, spec }),
  );
  return path;
}
const host = {
  kind: 'installed',
  dataDir: '/data',
  user: 'postgres',
  machine: { kind: 'ssh', destination: 'db-1' },
  service: { kind: 'systemd', unit: 'postgresql' },
  package: { kind: 'apt', name: 'postgresql-17' },
};
const nodes = [{ id: 'pg-1', address: 'db-1:5432', host }];
const file = writeDocument('Cluster', { system: 'postgres', settings: { user: 'postgres' }, nodes });
const document = writeDocument('RollingUpgrade', { cluster: 'orders', to: '17.10' });
const latest = [file, '--to', 'latest'];

/** Creates a client whose plans fail on each unacknowledged risk. `undefined` is a check that cannot be waived. */
function clientWith(...risks: (string | undefined)[]) {
  const planFor = ({ accept }: { accept: readonly string[] }): Promise<Plan> => {
    const refusals = risks
      .filter((name) => name === undefined || !accept.includes(name))
      .map((acceptAs) => ({ code: 'X', message: `about ${acceptAs ?? ''}`, remedy: 'Fix it.', acceptAs }));
    return Promise.resolve({
      ...plan,
      target: '17.10',
      refusals,
      kind: refusals[0] ? 'refused' : 'possible',
    });
  };
  const start = () => Promise.resolve(fakeRun([ended('completed')]));
  return {
    get: () => Promise.reject(new RollgateError('RUN_NOT_FOUND', 'there is no run', 'Start one.')),
    plan: vi.fn<RollgateClient['plan']>((_, upgrade) => planFor(upgrade)),
    planGrowth: vi.fn<RollgateClient['planGrowth']>(({ growth }) => planFor(growth)),
    start: vi.fn<RollgateClient['start']>(start),
    startGrowth: vi.fn<RollgateClient['startGrowth']>(start),
  };
}

it('plan --to requests the same plan as upgrade, which starts the resolved version', async () => {
  const client = clientWith();
  const flags = ['--restart', '--accept', 'one', '--approve-before', 'switchover'];
  const { stderr } = await rollgate(['plan', ...latest, ...flags], { client });
  expect(stderr).toContain(`rollgate upgrade ${file} --to 17.10 ${flags.join(' ')}`);
  await rollgate(['upgrade', ...latest, ...flags, '--yes'], { client });
  expect(client.plan.mock.calls[0]).toEqual(client.plan.mock.calls[1]);
  expect(client.start.mock.calls).toMatchObject([[{ upgrade: { to: '17.10' }, expectPlan: plan.hash }]]);
});

it.each([
  [0, ['plan', file, document]],
  [0, ['start', document, '-f', file]],
  [0, ['plan', '-f', file, '--to', '17.10']],
  [2, ['start']],
  [2, ['plan', document, ...latest]],
  [2, ['plan', ...latest, '--downgrade']],
  [2, ['plan', ...latest, '--train', 'weekly']],
  [2, ['plan', file, document, '--accept', 'one']],
])('exits with %i for combination %# of files and flags', async (code, argv) => {
  expect(await rollgate(argv, { client: clientWith() })).toMatchObject({ code });
});

it('shows each risk once and continues with the acknowledged risks', async () => {
  const client = clientWith('one', 'two', 'two');
  const { stderr } = await rollgate(['upgrade', ...latest], { client, answer: 'y' });
  expect(stderr.match(/about (one|two)/g)).toEqual(['about one', 'about two']);
  expect(client.start.mock.lastCall?.[0].upgrade.accept).toEqual(['one', 'two']);
  await rollgate(['grow', file, '--rebuild', 'pg-1', '--accept', 'two'], { client, answer: 'y' });
  expect(client.startGrowth.mock.lastCall?.[0].growth.accept).toEqual(['two', 'one']);
});

it.each([
  ['the operator declines', ['one'], ''],
  ['there is no terminal', ['one'], undefined],
  ['another check fails', ['one', undefined], 'y'],
])('acknowledges no risk with --yes if %s', async (_, risks, answer) => {
  const client = clientWith(...risks);
  expect((await rollgate(['upgrade', ...latest, '--yes'], { client, answer })).code).toBe(1);
  expect(client.plan).toHaveBeenCalledOnce();
  expect(client.start).not.toHaveBeenCalled();
});
