import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { Client, Connection, type WorkflowHandle } from '@temporalio/client';
import { Worker } from '@temporalio/worker';
import { type ActivityDependencies, createActivities } from '../../../activities/index.js';
import { stateAtEnd } from '../../../temporal/executions.js';
import type {
  Activities,
  ClusterSpec,
  ControlInput,
  FormationStage,
  RunState,
  Side,
  StageSpec,
} from '../../../core/index.js';
import { documentOf } from '../../../core/run/documents.js';
import { failedWith, phaseOf } from '../../../core/run/status.js';
import {
  ClusterFormationSpec,
  ClusterGrowthSpec,
  formationStages,
  NodeDrainSpec,
  PipelineSpec,
  RollingUpgradeSpec,
  StorageChangeSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from '../../../core/spec.js';
import { startTemporal } from '../../../lab/temporal.js';
import { registerSearchAttributes } from '../../../temporal/connection.js';
import { migrationDependencies, MigrationModel } from '../../fakes/model-migration.js';
import { type Model, modelDependencies } from '../../fakes/model.js';
import type { Handle, LocalHandle } from '../../fakes/temporal/client.js';
import { recordHistory } from '../../support/recorded-history.js';
import { connectWorker, countActivities, settled, workerOptions } from '../../support/temporal-worker.js';

export interface Harness {
  /** Start a run on the model. */
  start(model: Model, upgrade?: Record<string, unknown>, input?: Record<string, unknown>): Promise<TestRun>;
  /** Start a version switch by command on the model, by default to feature level 2. */
  switch(
    model: Model,
    versionSwitch?: Record<string, unknown>,
    input?: { expectPlan?: string },
  ): Promise<TestRun>;
  /** Start a formation on the model, from its first node. Runs on the same model are runs of the same cluster. */
  form(
    model: Model,
    formation?: Record<string, unknown>,
    input?: { stages?: readonly FormationStage[]; rollback?: boolean; expectPlan?: string },
  ): Promise<TestRun>;
  grow(model: Model, growth: Record<string, unknown>): Promise<TestRun>;
  /** With no approval but those asked for. */
  changeStorage(model: Model, storageChange?: Record<string, unknown>): Promise<TestRun>;
  /** Take a node of the model out of service for its caller. */
  drain(model: Model, node: string, drain?: Record<string, unknown>): Promise<TestRun>;
  /** Start a migration from the source of the model to its destination, with no approvals but those asked for. */
  migrate(
    model: MigrationModel,
    migration?: Record<string, unknown>,
    input?: { expectPlan?: string; state?: RunState },
  ): Promise<TestRun>;
  /**
   * Start a pipeline on the model: of upgrades, one a target, of a version switch where the target is `level 2`, and of its migration
   * where it is `B`.
   */
  pipe(
    model: Model | MigrationModel,
    targets: readonly string[],
    options?: {
      pipeline?: Record<string, unknown>;
      upgrade?: Record<string, unknown>;
      versionSwitch?: Record<string, unknown>;
      migration?: Record<string, unknown>;
      expectPlan?: string;
    },
  ): Promise<TestRun>;
  /** Ends a harness with options of its own; the shared one ends with its process. */
  close(): Promise<void>;
}

export interface TestRun {
  readonly handle: Handle;
  status(): Promise<RunState>;
  /** Poll the status until it holds. */
  until(what: string, holds: (state: RunState) => boolean): Promise<RunState>;
  result(): Promise<RunState>;
  update(name: string, input?: ControlInput): Promise<unknown>;
  /** Whether its workflow has continued as new. */
  continued(): Promise<boolean>;
}

/** The suite must pass with 0 as well, where every task replays the whole history. */
const cachedByEnvironment =
  process.env.ROLLGATE_MAX_CACHED_WORKFLOWS === undefined
    ? undefined
    : Number(process.env.ROLLGATE_MAX_CACHED_WORKFLOWS);

interface HarnessOptions {
  readonly maxCachedWorkflows?: number;
  readonly address?: string;
}

/** Nothing waits for these in a run that goes well, so that a busy machine makes it slow and nothing else. */
const patient = {
  timeouts: { gate: '1m', drain: '1m', rejoin: '1m', start: '1m', switchover: '1m' },
  maxObservationAge: '1m',
};

type WorkflowType =
  | 'nodeDrain'
  | 'clusterGrowth'
  | 'storageChange'
  | 'rollingUpgrade'
  | 'versionSwitch'
  | 'clusterFormation'
  | 'storageMigration'
  | 'pipeline';

/** Where runs are: in this process, or on a Temporal server with a worker in this process. */
interface Engine {
  start(type: WorkflowType, workflowId: string, input: unknown): Promise<Handle>;
  close(): Promise<void>;
}

let shared: Promise<Harness> | undefined;

/** Whether the saga's tests run on a real server: everything in this process otherwise. */
const onTemporal = process.env['ROLLGATE_TEST_ENGINE'] === 'temporal';

/** Runs over the models' ports, one harness for all test files of a process. */
export function createHarness(): Promise<Harness> {
  shared ??= onTemporal ? createTemporalHarness() : createLocalHarness();
  return shared.then((harness) => ({ ...harness, close: () => Promise.resolve() }));
}

/** Runs whose histories are soon so long that they continue as new; the default would take thousands of events. */
export async function createForgetfulHarness(): Promise<Harness> {
  if (!onTemporal) return createLocalHarness(15);
  const { TEMPORAL_ADDRESS: usual } = process.env;
  delete process.env['TEMPORAL_ADDRESS'];
  const settings = { 'limit.historyCount.suggestContinueAsNew': '60' };
  const server = await startTemporal({ settings }).finally(() => {
    if (usual !== undefined) process.env['TEMPORAL_ADDRESS'] = usual;
  });
  const harness = await createTemporalHarness({ address: server.address });
  return {
    ...harness,
    async close() {
      await harness.close();
      await server.stop();
    },
  };
}

async function createLocalHarness(most?: number): Promise<Harness> {
  const { createClient } = await import('../../fakes/temporal/client.js');
  return harnessOn((activities) =>
    Promise.resolve({
      start: createClient({ ...activities } as never, most),
      close: () => Promise.resolve(),
    }),
  );
}

/** On a real server, for what is about Temporal itself. */
export async function createTemporalHarness(
  options: HarnessOptions = {},
): Promise<Harness & { readonly client: Client }> {
  const address = options.address ?? process.env.ROLLGATE_TEST_TEMPORAL;
  if (address === undefined) throw new Error('ROLLGATE_TEST_TEMPORAL is not set: run through vitest');
  const connection = await Connection.connect({ address });
  await registerSearchAttributes(connection, 'default');
  const client = new Client({ connection });
  const harness = await harnessOn(async (activities) => {
    const native = await connectWorker(address);
    const taskQueue = `test-${randomUUID()}`;
    const worker = await Worker.create({
      connection: native,
      taskQueue,
      ...workerOptions,
      // A context for each workflow takes half of the time, unless it is made for each task anew.
      reuseV8Context: options.maxCachedWorkflows === 0,
      interceptors: { activity: [countActivities] },
      maxCachedWorkflows: options.maxCachedWorkflows ?? cachedByEnvironment,
      activities,
    });
    const running = worker.run();
    return {
      start: (type, workflowId, input) =>
        client.workflow.start(type, {
          taskQueue,
          workflowId,
          args: [input],
          workflowIdConflictPolicy: 'FAIL',
        }),
      async close() {
        worker.shutdown();
        await running;
        await native.close();
        await connection.close();
      },
    };
  });
  return { ...harness, client };
}

interface Task {
  readonly cluster?: ClusterSpec;
  readonly pair?: { readonly source: ClusterSpec };
  notAfter?: number;
}

const throughQueue = (
  taken: (name: string, input: Task) => void | Promise<void>,
  all: Activities,
): Activities =>
  Object.fromEntries(
    Object.entries(all as unknown as Record<string, (input: Task) => Promise<unknown>>).map(
      ([name, activity]) => [
        name,
        async (input: Task) => {
          await taken(name, input);
          return activity(input);
        },
      ],
    ),
  ) as unknown as Activities;

async function harnessOn(begin: (activities: Activities) => Promise<Engine>): Promise<Harness> {
  const models = new Map<string, ActivityDependencies>();
  const of = (cluster: { name: string }): ActivityDependencies => {
    const found = models.get(cluster.name);
    if (!found) throw new Error(`no model for ${cluster.name}`);
    return found;
  };
  const byRun = (runId: string): ActivityDependencies => of({ name: runOf.get(runId) ?? '' });
  const runOf = new Map<string, string>();
  const names = new Map<Model, string>();
  const taken = (name: string, input: Task): void | Promise<void> =>
    [...names]
      .find(([, its]) => its === (input.cluster ?? input.pair?.source)?.name)?.[0]
      .onTask(name, input);
  const engine = await begin(
    throughQueue(
      taken,
      createActivities({
        system: (cluster) => of(cluster).system(cluster),
        host: (node) => hostOf(models, node),
        router: (cluster) => of(cluster).router(cluster),
        secrets: { resolve: (ref) => Promise.resolve(ref), redact: (text) => text },
        temporal: 'the model',
        probe: {
          start: (cluster, runId, opts, ctx) => {
            runOf.set(runId, cluster.name);
            return of(cluster).probe.start(cluster, runId, opts, ctx);
          },
          stop: (runId, ctx) => byRun(runId).probe.stop(runId, ctx),
          stalled: async (runId, ...rest) => byRun(runId).probe.stalled?.(runId, ...rest),
          tryWrites: async (cluster, ...rest) =>
            (await of(cluster).probe.tryWrites?.(cluster, ...rest)) ?? [],
          ledger: (cluster, runId, ctx) => of(cluster).probe.ledger(cluster, runId, ctx),
        },
        backupFile: (runId, name) => Promise.resolve(`/backups/${runId}/${name}`),
        writeArtifacts: (state) => of({ name: state.run.cluster }).writeArtifacts(state),
      }),
    ),
  );
  const start = async (type: WorkflowType, cluster: ClusterSpec, input: unknown): Promise<TestRun> =>
    testRun(await engine.start(type, `rollgate/${cluster.name}`, input));
  const clusterOf = (model: Model): ClusterSpec => {
    const name = names.get(model) ?? `m-${randomUUID().slice(0, 8)}`;
    names.set(model, name);
    if (!models.has(name)) models.set(name, modelDependencies(model));
    const cluster = model.cluster(name);
    // Hosts are looked up by node alone; the model's nodes carry their cluster in the host settings.
    return {
      ...cluster,
      nodes: cluster.nodes.map((n) => ({ ...n, host: { kind: 'model', cluster: name } })),
    };
  };
  const pairOf = (model: MigrationModel): { source: ClusterSpec; destination: ClusterSpec } => {
    const side = (of: Side): ClusterSpec => {
      const cluster = clusterOf(model.clusters[of]);
      models.set(cluster.name, migrationDependencies(model, of));
      return cluster;
    };
    return { source: side('source'), destination: side('destination') };
  };
  return {
    form: async (model, formation = {}, input = {}) => {
      const cluster = clusterOf(model);
      const [seed, ...others] = cluster.nodes.map((n) => n.id);
      return start('clusterFormation', cluster, {
        cluster,
        formation: ClusterFormationSpec.parse({
          name: 'f',
          cluster: cluster.name,
          seed,
          version: '3.6.0',
          expand: others,
          soak: '0ms',
          poll: '10ms',
          ...patient,
          ...formation,
        }),
        stages: formationStages,
        ...input,
      });
    },
    grow: async (model, fields) => {
      const cluster = clusterOf(model);
      const growth = ClusterGrowthSpec.parse({
        name: 'g',
        cluster: cluster.name,
        soak: '0ms',
        poll: '10ms',
        restart: true,
        ...patient,
        ...fields,
      });
      return start('clusterGrowth', cluster, { cluster, growth });
    },
    changeStorage: async (model, fields = {}) => {
      const cluster = clusterOf(model);
      const storageChange = StorageChangeSpec.parse({
        name: 's',
        cluster: cluster.name,
        soak: '0ms',
        poll: '10ms',
        to: { engine: 'new' },
        feedFor: '0ms',
        acceptance: false,
        ...patient,
        ...fields,
      });
      return start('storageChange', cluster, { cluster, storageChange });
    },
    drain: async (model, node, drain = {}) => {
      const cluster = clusterOf(model);
      return start('nodeDrain', cluster, {
        cluster,
        drain: NodeDrainSpec.parse({
          name: 'd',
          cluster: cluster.name,
          node,
          soak: '0ms',
          poll: '10ms',
          onFailure: 'rollback',
          probe: { enabled: false },
          ...patient,
          ...drain,
        }),
      });
    },
    migrate: async (model, migration = {}, input = {}) => {
      const { source, destination } = pairOf(model);
      return start('storageMigration', source, {
        cluster: source,
        destination,
        migration: migrationOf(source, destination, migration),
        ...input,
      });
    },
    switch: async (model, versionSwitch = {}, input = {}) => {
      const cluster = clusterOf(model);
      return start('versionSwitch', cluster, {
        cluster,
        versionSwitch: switchOf(cluster, '2', versionSwitch),
        ...input,
      });
    },
    pipe: async (model, targets, { pipeline = {}, upgrade = {}, migration = {}, ...others } = {}) => {
      const { versionSwitch = {}, expectPlan } = others;
      const pair = model instanceof MigrationModel ? pairOf(model) : undefined;
      const first = pair?.source ?? clusterOf(model as Model);
      let cluster = first;
      const stages = targets.map((to): StageSpec => {
        if (to === 'B' && pair) {
          cluster = pair.destination;
          return { cluster: first, destination: cluster, migration: migrationOf(first, cluster, migration) };
        }
        if (to.startsWith('level ')) {
          return { cluster, versionSwitch: switchOf(cluster, to.slice('level '.length), versionSwitch) };
        }
        return {
          cluster,
          upgrade: RollingUpgradeSpec.parse({
            name: `to-${to}`,
            cluster: cluster.name,
            to,
            soak: '0ms',
            poll: '10ms',
            ...patient,
            ...upgrade,
          }),
        };
      });
      const names = stages.map((s) => documentOf(s).name);
      return start('pipeline', first, {
        cluster: first,
        stages,
        pipeline: PipelineSpec.parse({ name: 'p', cluster: first.name, stages: names, ...pipeline }),
        expectPlan,
      });
    },
    start: async (model, upgrade = {}, input = {}) => {
      const cluster = clusterOf(model);
      return start('rollingUpgrade', cluster, {
        cluster,
        upgrade: RollingUpgradeSpec.parse({
          name: 'u',
          cluster: cluster.name,
          to: '1.1',
          soak: '0ms',
          poll: '10ms',
          ...patient,
          ...upgrade,
        }),
        ...input,
      });
    },
    close: () => engine.close(),
  };
}

const switchOf = (cluster: ClusterSpec, to: string, fields: Record<string, unknown>): VersionSwitchSpec =>
  VersionSwitchSpec.parse({
    name: `level-${to}`,
    cluster: cluster.name,
    to,
    soak: '0ms',
    poll: '10ms',
    ...patient,
    ...fields,
  });

const migrationOf = (
  source: ClusterSpec,
  destination: ClusterSpec,
  fields: Record<string, unknown>,
): StorageMigrationSpec =>
  StorageMigrationSpec.parse({
    name: 'm',
    source: source.name,
    destination: destination.name,
    poll: '10ms',
    cutover: { approval: false },
    observe: { for: '0ms', acceptance: false },
    timeouts: { gate: '1m', switchover: '1m' },
    maxObservationAge: '1m',
    ...fields,
  });

function hostOf(models: Map<string, ActivityDependencies>, node: { host: Record<string, unknown> }) {
  const name = String(node.host.cluster);
  const found = models.get(name);
  if (!found) throw new Error(`no model for ${name}`);
  return found.host(node as never);
}

/** Only a run that hangs takes as long, however busy the machine is. */
const patienceMs = 240_000;

function testRun(handle: Handle): TestRun {
  const status = (): Promise<RunState> => handle.query<RunState>('status');
  return {
    handle,
    status,
    until: async (what, holds) => {
      const deadline = Date.now() + patienceMs;
      for (let looks = 0; ; looks += 1) {
        const state = await status();
        if (holds(state)) return state;
        if (Date.now() > deadline) {
          throw new Error(
            `never: ${what}; phase ${phaseOf(state)}, failure ${failedWith(state)?.message ?? 'none'}`,
          );
        }
        await (isRemote(handle) ? settled(handle.workflowId, looks) : delay(5));
      }
    },
    result: async () => {
      const state = await stateAtEnd(handle.result() as Promise<RunState>);
      if (isRemote(handle))
        await recordHistory(handle.workflowId.replace('rollgate/', ''), () => handle.fetchHistory());
      return state;
    },
    update: (name, input) => handle.executeUpdate(name, { args: [input ?? {}] }),
    async continued() {
      if (!isRemote(handle)) return (handle as LocalHandle).executions() > 1;
      const [first] = (await handle.fetchHistory()).events ?? [];
      return (first?.workflowExecutionStartedEventAttributes?.continuedExecutionRunId ?? '') !== '';
    },
  };
}

const isRemote = (handle: Handle): handle is WorkflowHandle => 'fetchHistory' in handle;
