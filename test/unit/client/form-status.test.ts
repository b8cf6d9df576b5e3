import { afterAll, describe, expect, it } from 'vitest';
import { RollgateError, unknown } from '../../../core/index.js';
import type { FormationView } from '../../../core/kinds/cluster-formation/activities.js';
import type { FormationStatus } from '../../../client/kinds/cluster-formation/status.js';
import { fakeRun } from '../../support/client/fake-client.js';
import { formationFiles } from '../../support/client/formation-files.js';
import {
  clusterOfThree,
  forming,
  preparingView,
  standaloneView,
} from '../../support/client/formation-states.js';
import { rollgate } from '../../support/client/rollgate.js';
import { ended } from '../../support/client/run-states.js';
import { awaitingApproval } from '../../support/status.js';

const files = formationFiles();
afterAll(files.remove);
const inHint = `-f ${files.cluster} -f '${files.formation}'`;

const noRun = (): Promise<never> =>
  Promise.reject(new RollgateError('RUN_NOT_FOUND', 'there is no run rollgate/registry', 'rollgate list'));

async function status(view: FormationView, get: () => Promise<ReturnType<typeof fakeRun>> = noRun) {
  const client = { inspectFormation: () => Promise.resolve(view), get };
  const argv = ['form', 'status', '-f', files.cluster, '-f', files.formation];
  const { code, stdout } = await rollgate(argv, { client });
  const json = await rollgate([...argv, '-o', 'json'], { client });
  expect(json.code).toBe(code);
  return { code, stdout, json: JSON.parse(json.stdout) as FormationStatus };
}

describe('R-FORM-3: form status without a run', () => {
  it("shows a standalone node's data and the first command, with no checkpoint", async () => {
    const { code, stdout, json } = await status(standaloneView);
    expect(code).toBe(0);
    expect(stdout).toContain('registry: etcd cluster formation from etcd-1 (three)');
    expect(stdout).toMatch(/^Mode +standalone$/m);
    expect(stdout).toMatch(/^Checkpoint +none$/m);
    expect(stdout).toContain(`Next step   rollgate form init ${inHint}\n`);
    expect(stdout).toContain('running; version 3.6; consistent; members: default');
    expect(stdout).toContain('etcd-2 is not a member (data directory: empty)');
    expect(stdout).toContain('etcd-3 is not a member (data directory: not empty)');
    expect(stdout).not.toMatch(/leader/i);
    expect(json).toMatchObject({
      mode: 'standalone',
      checkpoint: null,
      standalone: { running: true, series: '3.6', content: 'revision 12' },
      members: null,
      leader: null,
      unknown: [],
      run: null,
    });
  });

  it('shows the checkpoint and the resume command in preparing mode', async () => {
    const { code, stdout, json } = await status(preparingView, () =>
      Promise.resolve(fakeRun([ended('failed')])),
    );
    expect(code).toBe(0);
    expect(stdout).toMatch(/^Mode +preparing$/m);
    expect(stdout).toMatch(/^Checkpoint +snapshot-saved, .* 2026-01-01T00:00:02\.000Z by run run-1$/m);
    expect(stdout).toContain(`Next step   rollgate form init ${inHint}\n`);
    expect(json).toMatchObject({
      mode: 'preparing',
      checkpoint: 'snapshot-saved',
      checkpointRun: 'run-1',
      resumeHint: `rollgate form init ${inHint}`,
      run: null,
    });
  });

  it("shows a cluster's leader, term and member details", async () => {
    const { code, stdout, json } = await status(clusterOfThree());
    expect(code).toBe(0);
    expect(stdout).toMatch(/^Leader +etcd-1, term 7$/m);
    expect(stdout).toMatch(/^8e9e05c52164694d +etcd-1 +yes +leader +yes +1042$/m);
    expect(stdout).toMatch(/^91bc3c398fb3c146 +etcd-2 +yes +learner +no +unknown$/m);
    expect(stdout).toMatch(/^fd422379fda50e48 +- +no +voter +yes +unknown$/m);
    expect(stdout).toContain('LEARNER_LEFT (etcd-2): etcd-2 is a learner');
    expect(stdout).toContain('etcd-3 is not a member (data directory: empty)');
    expect(stdout).not.toContain('etcd-2 is not a member');
    expect(stdout).toContain('applied index of etcd-2: connection refused');
    expect(json).toMatchObject({
      mode: 'cluster',
      leader: 'etcd-1',
      term: 7,
      members: [
        {
          id: '8e9e05c52164694d',
          node: 'etcd-1',
          hosted: true,
          leads: true,
          started: true,
          appliedIndex: 1042,
        },
        { node: 'etcd-2', role: 'learner', leads: false, started: false, appliedIndex: null },
        { id: 'fd422379fda50e48', node: null, hosted: false, appliedIndex: null },
      ],
      outside: [{ node: 'etcd-3', empty: true }],
    });
    expect(json.unknown.map((u) => u.what)).toEqual([
      'applied index of etcd-2',
      'applied index of fd422379fda50e48',
    ]);
  });
});

describe('form status reports unknown values and exits with 1', () => {
  it.each<[string, FormationView, string]>([
    ['the mode', { ...standaloneView, mode: unknown('not readable') }, 'mode: not readable'],
    ['the members', { ...clusterOfThree(), members: unknown('no quorum') }, 'members: no quorum'],
    ['no leader', clusterOfThree([]), 'Leader      unknown, term 7'],
    ['two leaders', clusterOfThree(['etcd-1', 'etcd-2']), 'leader: etcd-1, etcd-2'],
  ])('%s', async (_, view, says) => {
    const { code, stdout } = await status(view);
    expect(code).toBe(1);
    expect(stdout).toContain(says);
  });

  it('prints no resume command if the mode is unknown', async () => {
    const { json } = await status({ ...standaloneView, mode: unknown('not readable') });
    expect(json).toMatchObject({ mode: 'unknown', resumeHint: null });
  });
});

describe('form status with a run in progress', () => {
  it('shows the run state, and exits with 5 if an approval is pending', async () => {
    const runs = await status(preparingView, () => Promise.resolve(fakeRun([forming(), forming()])));
    expect(runs.code).toBe(0);
    expect(runs.stdout).toContain('forming, step init/etcd-1');
    expect(runs.stdout).toContain('after the current run');
    expect(runs.stdout).not.toContain('FILE');
    expect(runs.json.run).toMatchObject({ kind: 'ClusterFormation', status: { work: 'forming' } });
    const waits = forming({
      status: awaitingApproval({
        step: 'init/etcd-1',
        title: 'Make a seed of etcd-1',
        since: '2026-01-01T00:00:03.000Z',
        expiresAt: '2026-01-01T04:00:03.000Z',
      }),
    });
    expect((await status(standaloneView, () => Promise.resolve(fakeRun([waits])))).code).toBe(5);
  });

  it('still shows the data state if the run does not respond', async () => {
    const silent = new RollgateError('INTERNAL', 'its workflow does not answer', 'Look at it.');
    const { code, stdout } = await status(preparingView, () => Promise.resolve(fakeRun([silent])));
    expect(code).toBe(0);
    expect(stdout).toMatch(/^Mode +preparing$/m);
    expect(stdout).toContain('run: its workflow does not answer');
  });
});
