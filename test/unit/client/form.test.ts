import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { formationStages, RollgateError, type Ending, type RunState } from '../../../core/index.js';
import type { FormationRunState } from '../../../core/kinds/cluster-formation/types.js';
import type { RollgateClient, StartFormationInput } from '../../../client/index.js';
import { fakeRun, type RecordedControl } from '../../support/client/fake-client.js';
import { formationFiles } from '../../support/client/formation-files.js';
import { forming, formationPlan } from '../../support/client/formation-states.js';
import { rollgate } from '../../support/client/rollgate.js';
import { ended, rolling } from '../../support/client/run-states.js';
import { withOutcome } from '../../support/status.js';

const files = formationFiles();
afterAll(files.remove);
const named = ['-f', files.cluster, '-f', files.formation];
const inHint = `-f ${files.cluster} -f '${files.formation}'`;

const noRun = (): Promise<never> =>
  Promise.reject(new RollgateError('RUN_NOT_FOUND', 'there is no run rollgate/registry', 'rollgate list'));

const formed = (outcome: Ending, changes: Partial<FormationRunState> = {}): FormationRunState =>
  withOutcome(forming({ step: undefined, ...changes }), outcome);

/** Creates a fake client that records the formations it starts. */
function starter(...looks: RunState[]) {
  const started: StartFormationInput[] = [];
  const client: Partial<RollgateClient> = {
    startFormation: (input) => {
      started.push(input);
      return Promise.resolve(fakeRun(looks));
    },
  };
  return { started, client };
}

describe('R-FORM-1: form plan', () => {
  it.each([
    ['possible', 0],
    ['done', 10],
    ['refused', 1],
  ] as const)('a %s plan exits with %i', async (kind, code) => {
    const client = { planFormation: () => Promise.resolve({ ...formationPlan, kind }) };
    const text = await rollgate(['form', 'plan', ...named], { client });
    expect(text.code).toBe(code);
    expect(text.stdout).toContain('Cluster formation of registry (etcd) on 3.6.16, init, serve: ');
    expect(text.stdout).not.toMatch(/upgrade|no change$/m);
    const json = await rollgate(['form', 'plan', ...named, '-o', 'json'], { client });
    expect(json.code).toBe(code);
    expect(JSON.parse(json.stdout)).toMatchObject({ kind, hash: formationPlan.hash });
  });

  it.each([
    ['all stages', [], formationStages],
    ['one stage', ['--stage', 'serve'], ['serve']],
    ['several stages in execution order', ['--stage', 'expand', '--stage', 'init'], ['init', 'expand']],
  ])('plans %s', async (_, options, stages) => {
    const asked: unknown[] = [];
    const client: Partial<RollgateClient> = {
      planFormation: (cluster, formation, of) => {
        asked.push([cluster.name, formation.name, of]);
        return Promise.resolve(formationPlan);
      },
    };
    await rollgate(['form', 'plan', ...named, ...options], { client });
    expect(asked).toEqual([['registry', 'three', stages]]);
  });
});

describe('R-FORM-1: stages run individually or all in one run', () => {
  it.each([
    ...formationStages.map((stage): [string, readonly string[]] => [stage, [stage]]),
    ['run', formationStages] as [string, readonly string[]],
  ])('form %s', async (command, stages) => {
    const { started, client } = starter(forming());
    const { code, stdout } = await rollgate(
      ['form', command, ...named, '--formation', 'three', '--plan-hash', formationPlan.hash],
      { client },
    );
    expect(code).toBe(0);
    expect(started).toHaveLength(1);
    expect(started[0]).toMatchObject({
      cluster: { name: 'registry' },
      formation: { name: 'three', seed: 'etcd-1' },
      stages,
      expectPlan: formationPlan.hash,
    });
    expect(started[0]?.rollback).toBeUndefined();
    expect(stdout).toContain(`rollgate form status ${inHint} --formation three\n`);
  });

  it('rejects an unknown formation without starting a run', async () => {
    const { started, client } = starter(forming());
    const { code, stderr } = await rollgate(['form', 'init', ...named, '--formation', 'tree'], { client });
    expect(code).toBe(2);
    expect(stderr).toContain('ClusterFormation "tree"');
    expect(started).toEqual([]);
  });

  it.each([
    ['completed', 0],
    ['failed', 1],
    ['rolled-back', 3],
  ] as const)('--wait: a %s run exits with %i', async (outcome, code) => {
    const { client } = starter(forming(), formed(outcome));
    const result = await rollgate(['form', 'init', ...named, '--wait', '-o', 'json'], { client });
    expect(result.code).toBe(code);
    expect(JSON.parse(result.stdout)).toMatchObject({ status: { outcome } });
    expect(result.stderr).toContain('checkpoint snapshot-saved');
  });

  it('R-FORM-3: prints the checkpoint and resume command after a failure', async () => {
    const leftUndone = [
      {
        what: 'etcd-1 is preparing',
        command: 'rollgate form init -f FILE (the files of cluster registry)',
        error: 'disk full',
      },
    ];
    const { client } = starter(formed('failed', { leftUndone }));
    const { code, stdout } = await rollgate(['form', 'init', ...named, '--wait'], { client });
    expect(code).toBe(4);
    expect(stdout).toContain('mode preparing, checkpoint snapshot-saved');
    expect(stdout).toContain(`To continue: rollgate form init ${inHint}\n`.trim());
    expect(stdout).toContain(`(disk full). Fix: rollgate form init ${inHint}`);
    expect(stdout).not.toContain('FILE');
  });
});

describe('R-FORM-3: form rollback', () => {
  it('starts a rollback-only run if no run is active', async () => {
    for (const get of [noRun, () => Promise.resolve(fakeRun([formed('failed')]))]) {
      const { started, client } = starter(forming());
      const { code } = await rollgate(['form', 'rollback', ...named], { client: { ...client, get } });
      expect(code).toBe(0);
      expect(started).toMatchObject([{ cluster: { name: 'registry' }, rollback: true }]);
    }
  });

  it('sends a rollback request with the operator and reason to an active run', async () => {
    const told: RecordedControl[] = [];
    const get = () => Promise.resolve(fakeRun([forming()], told));
    const argv = ['form', 'rollback', ...named, '--by', 'ann', '--reason', 'no room'];
    const { code, stdout } = await rollgate(argv, { client: { get } });
    expect(code).toBe(0);
    expect(stdout).toMatch(/^Accepted the rollback .*immediately\.\n$/);
    expect(told).toEqual([{ action: 'rollback', input: { by: 'ann', reason: 'no room' } }]);
  });

  it('--wait waits for the rollback to finish', async () => {
    const get = () => Promise.resolve(fakeRun([forming(), formed('rolled-back', { resumeHint: '' })]));
    const { code, stderr } = await rollgate(['form', 'rollback', ...named, '--wait'], { client: { get } });
    expect(code).toBe(3);
    expect(stderr).toContain('Accepted the rollback');
  });

  it('does not roll back an active rolling upgrade', async () => {
    const told: RecordedControl[] = [];
    const get = () => Promise.resolve(fakeRun([rolling()], told));
    const { code, stderr } = await rollgate(['form', 'rollback', ...named], { client: { get } });
    expect(code).toBe(1);
    expect(stderr).toMatch(/CONTROL_REFUSED: .*registry.*RollingUpgrade/);
    expect(told).toEqual([]);
  });

  it('does nothing if the run status is unavailable', async () => {
    const { started, client } = starter(forming());
    const silent = new RollgateError('NO_WORKER', 'nobody answered', 'rollgate worker');
    const get = () => Promise.resolve(fakeRun([silent]));
    const { code } = await rollgate(['form', 'rollback', ...named], { client: { ...client, get } });
    expect(code).toBe(1);
    expect(started).toEqual([]);
  });
});

describe('R-PROOF-1: form report', () => {
  it.each([
    ['the cluster', ['registry']],
    ['the files', named],
  ])('finds the run from %s', async (_, by) => {
    const asked: string[] = [];
    const get = (cluster: string) => {
      asked.push(cluster);
      return Promise.resolve(fakeRun([ended('completed')]));
    };
    const { code, stdout } = await rollgate(['form', 'report', ...by, '--out', files.directory], {
      client: { get },
    });
    expect(code).toBe(0);
    expect(asked).toEqual(['registry']);
    const summary = stdout.split('\n').find((l) => l.endsWith('summary.json')) ?? '';
    expect(JSON.parse(readFileSync(summary, 'utf8'))).toMatchObject({ run: { outcome: 'completed' } });
  });
});
