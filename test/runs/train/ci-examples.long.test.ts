import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Connection } from '@temporalio/client';
import { expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { createRollgateClient } from '../../../client/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { freePort } from '../../../lab/free-port.js';
import { execute, spawnCli } from '../../support/client/cli-process.js';
import { temporalAddress } from '../../support/client/temporal.js';
import { trainExample } from '../../support/client/train-files.js';

const github = parse(trainExample('github.yaml')) as {
  on: { push: { paths: string[] } };
  jobs: { apply: { steps: { run?: string }[] } };
};
const gitlab = parse(trainExample('gitlab.yaml')) as {
  apply: { rules: { changes: string[] }[]; script: string[] };
};

const examples = [
  {
    service: 'GitHub',
    paths: github.on.push.paths,
    script: github.jobs.apply.steps.at(-1)?.run ?? '',
    variables: (before: string) => ({ GITHUB_ACTOR: 'ada', BEFORE: before }),
  },
  {
    service: 'GitLab',
    paths: gitlab.apply.rules[0]?.changes,
    script: gitlab.apply.script.join('\n'),
    variables: (before: string) => ({
      GITLAB_USER_LOGIN: 'ada',
      CI_COMMIT_BEFORE_SHA: before,
      CI_DEFAULT_BRANCH: 'main',
    }),
  },
];

it.each(examples)(
  'the $service example starts and updates a train, but does not restart it',
  async ({ paths, script, variables }) => {
    expect(paths).toEqual(['train.yaml', expect.stringMatching(/^clusters\/\*\*/)]);
    const name = `t-${randomUUID().slice(0, 8)}`;
    const cwd = mkdtempSync(join(tmpdir(), 'rollgate-ci-'));
    const connection = await Connection.connect({ address: temporalAddress() });
    const client = createRollgateClient({ connection, taskQueue: name });
    const worker = spawnCli(['worker', '--artifacts', join(cwd, 'artifacts')], { ROLLGATE_TASK_QUEUE: name });
    onTestFinished(async () => {
      worker.child.kill('SIGKILL');
      await Promise.all([worker.ended, connection.close()]);
      rmSync(cwd, { recursive: true, force: true });
    });

    const git = (...args: string[]): string =>
      execFileSync(
        'git',
        ['-c', 'user.name=ada', '-c', 'user.email=ada@example.com', '-c', 'commit.gpgsign=false', ...args],
        { cwd, encoding: 'utf8' },
      ).trim();
    const commit = (file: string, document: object): void => {
      writeFileSync(join(cwd, file), JSON.stringify({ apiVersion: 'rollgate/v1', ...document }));
      git('add', file);
      git('commit', '-qm', file);
    };
    const commitTrain = (fields = {}): void =>
      commit('train.yaml', {
        kind: 'ReleaseTrain',
        metadata: { name },
        spec: { to: '17.10', waves: [{ clusters: 'others' }], lookEvery: '200ms', ...fields },
      });
    // No server listens at this address, so the train halts and remains open.
    const nodes = async (id: string) => [
      { id, address: `127.0.0.1:${await freePort()}`, host: { kind: 'local', directory: join(cwd, id) } },
    ];
    const commitCluster = async (id: string): Promise<void> =>
      commit(`clusters/${id}.yaml`, {
        kind: 'Cluster',
        metadata: { name: `${name}-${id}` },
        spec: { system: 'postgres', settings: { user: 'postgres' }, nodes: await nodes(id) },
      });
    const expectJob = async (exitCode: number): Promise<void> => {
      const setup =
        'rollgate() { node "$CLI" "$@"; }; cd "$(mktemp -d "$ORIGIN/job-XXXXXX")"; git clone -q .. .';
      const { code, stdout, stderr } = await execute('bash', ['-euc', `${setup}\n${script}`], {
        ...variables(git('rev-parse', 'HEAD^')),
        ORIGIN: cwd,
        CLI: inCheckout('dist/client/cli/main.js'),
        ROLLGATE_TASK_QUEUE: name,
      }).ended;
      expect(code, stdout + stderr).toBe(exitCode);
    };
    git('init', '-qb', 'main');
    mkdirSync(join(cwd, 'clusters'));

    // This is also the situation after Temporal has deleted a finished train.
    commitTrain();
    await commitCluster('orders');
    await expectJob(0);
    await expect(client.getTrain(name)).rejects.toMatchObject({ code: 'RUN_NOT_FOUND' });

    commitTrain({ deadline: '2099-01-01' });
    await expectJob(0);
    const train = await client.getTrain(name);
    await expect.poll(async () => (await train.status()).progress.status).toBe('halted');

    await commitCluster('users');
    await expectJob(0);
    expect(await train.status()).toMatchObject({
      fleet: { clusters: [{ name: `${name}-orders` }, { name: `${name}-users` }] },
      requests: [{ action: 'update', by: 'ada', reason: `commit ${git('rev-parse', 'HEAD')}` }],
    });

    commitTrain({ waves: [{ name: 'renamed', clusters: 'others' }] });
    await expectJob(1);

    await train.abort();
    await train.wait();
    commitTrain();
    await expectJob(0);
    commitTrain({ to: '17.11' });
    await expectJob(1);
    expect((await client.getTrain(name)).runId).toBe(train.runId);
  },
);
