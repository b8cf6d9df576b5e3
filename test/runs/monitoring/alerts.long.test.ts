import { writeFile, readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import type { ClusterSpec } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { freePort } from '../../../lab/free-port.js';
import { runStartOf, startRun } from '../../../adapters/temporal/runs.js';
import { execute } from '../../support/client/cli-process.js';
import { findPrometheus, findPromtool } from '../../support/prometheus-binaries.js';
import { serializeModel } from '../../support/train/models.js';
import { lenientRunSettings, runOf, startTrain } from '../../support/train/trains.js';
import { createFleetLab } from '../../support/train/workers.js';

const rules = inCheckout('docs/examples/monitoring/rules.yaml');
const polling = { timeout: 180_000, interval: 1000 };

function startProcess(file: string, args: readonly string[], env = {}): void {
  const { child, ended } = execute(file, args, env);
  onTestFinished(async () => {
    child.kill('SIGKILL');
    console.error((await ended).stderr);
  });
}

async function startPrometheus(directory: string, targets: readonly string[]) {
  const [address, file] = [`127.0.0.1:${await freePort()}`, join(directory, 'prometheus.yml')];
  const config = {
    global: { scrape_interval: '3s', evaluation_interval: '3s' },
    rule_files: [rules],
    scrape_configs: [{ job_name: 'rollgate', static_configs: [{ targets, labels: { cluster: 'eu-1' } }] }],
  };
  await writeFile(file, JSON.stringify(config));
  startProcess(await findPrometheus(), [
    `--config.file=${file}`,
    `--web.listen-address=${address}`,
    `--storage.tsdb.path=${join(directory, 'tsdb')}`,
  ]);
  const get = async <Data>(path: string): Promise<Data> =>
    ((await (await fetch(`http://${address}/api/v1/${path}`)).json()) as { data: Data }).data;
  return {
    async values(query: string): Promise<number[]> {
      const { result } = await get<{ result: { value: [number, string] }[] }>(
        `query?query=${encodeURIComponent(query)}`,
      );
      return result.map(({ value }) => Number(value[1]));
    },
    async firing(): Promise<Record<string, string>> {
      const { alerts } = await get<{
        alerts: { state: string; labels: { alertname: string }; annotations: { summary: string } }[];
      }>('alerts');
      return Object.fromEntries(
        alerts.filter((a) => a.state === 'firing').map((a) => [a.labels.alertname, a.annotations.summary]),
      );
    },
  };
}

it.each([
  ['check', rules],
  ['test', inCheckout('test/runs/monitoring/rule-tests.yaml')],
])('promtool %s rules succeeds', async (command, file) => {
  const { code, stdout, stderr } = await execute(await findPromtool(), [command, 'rules', file], {}).ended;
  expect(code, stdout + stderr).toBe(0);
});

it('a Prometheus that scrapes two workers fires and resolves alerts, and answers every dashboard query', async () => {
  const lab = await createFleetLab();
  onTestFinished(() => lab.close());
  const { client, directory } = lab;
  const context = { client, taskQueue: basename(directory) };
  const dist = join(await lab.build(), 'dist');
  const targets = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  for (const target of targets)
    startProcess(
      process.execPath,
      [join(dist, 'client/cli/main.js'), 'worker', '--metrics', target, '--artifacts', directory],
      {
        ROLLGATE_TASK_QUEUE: context.taskQueue,
        ROLLGATE_PLUGINS: join(dist, 'test/support/train/plugin.js'),
        MODEL_FLEET: directory,
      },
    );
  const prometheus = await startPrometheus(directory, targets);
  const expectValues = (query: string, values: number[]) =>
    expect.poll(() => prometheus.values(query), { ...polling, message: query }).toEqual(values);
  await expectValues('rollgate_runs{phase="blocked"}', [0, 0]);

  const settings = { ...lenientRunSettings, probe: { enabled: false } };
  const start = (cluster: ClusterSpec, fields: object) => {
    const upgrade = RollingUpgradeSpec.parse({
      name: 'minor',
      cluster: cluster.name,
      to: '1.1',
      ...settings,
      ...fields,
    });
    return startRun(context, runStartOf({ cluster, upgrade }));
  };
  const [blocked, failed, waiting] = [lab.cluster(), lab.cluster(), lab.cluster()];
  const model = lab.model(blocked);
  model.dyingVersions.add('1.1');
  await writeFile(join(directory, `${blocked.name}.json`), serializeModel(model));
  const train = await startTrain(context, `t-${blocked.name}`, [blocked], { upgrade: settings });
  await start(failed, { to: '9.9' });
  await start(waiting, { approvals: { before: ['start'] } });

  await expect
    .poll(() => prometheus.firing(), polling)
    .toEqual({
      RollgateRunBlocked: expect.stringContaining(blocked.name) as string,
      RollgateRunFailed: expect.stringContaining(failed.name) as string,
      RollgateTrainHalted: expect.stringContaining(train.name) as string,
    });
  await expectValues('count(ALERTS{alertstate="firing"})', [3]);
  await expectValues(`ALERTS{alertname="RollgateApprovalOverdue", rollgate_cluster="${waiting.name}"}`, [1]);
  await expectValues('sum(job:rollgate_runs:max)', [2]);

  const dashboard = await readFile(inCheckout('docs/examples/monitoring/dashboard.json'), 'utf8');
  const { panels } = JSON.parse(dashboard) as { panels: { targets: { expr: string }[] }[] };
  for (const { expr } of panels.flatMap((panel) => panel.targets))
    expect(Math.max(...(await prometheus.values(expr.replaceAll('$job', 'rollgate')))), expr).toBeGreaterThan(
      0,
    );

  await train.handle.terminate();
  await runOf(client, blocked).terminate();
  await runOf(client, waiting).signal('abort', {});
  await start(failed, { to: '1.0' });
  for (const [outcome, { name }] of Object.entries({
    terminated: blocked,
    aborted: waiting,
    completed: failed,
  }))
    await expectValues(`rollgate_run_outcome{rollgate_cluster="${name}", outcome="${outcome}"}`, [1, 1]);
  await expectValues('rollgate_run_phase{phase="blocked"}', [0, 0]);
  await expectValues('ALERTS{outcome!="terminated"}', []);
});
