import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { Client, Connection, type WorkflowHandle } from '@temporalio/client';
import { google } from '@temporalio/proto';
import type { ActivityInterceptorsFactory } from '@temporalio/worker';
import { type ActivityDependencies, createActivities } from '../../../activities/index.js';
import { createTrainActivities } from '../../../activities/train/activities.js';
import {
  type ClusterSpec,
  searchAttributes,
  withoutSearchAttributes,
  workflowIdOf,
} from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import type { TrainRuns } from '../../../core/ports/train.js';
import { type TrainAction, trainAttribute, trainIdOf, type TrainMessage } from '../../../core/train/state.js';
import { inCheckout } from '../../../lab/checkout.js';
import { loadCodec } from '../../../adapters/registry/codec.js';
import { missingSearchAttributes, registerSearchAttributes } from '../../../adapters/temporal/connection.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { createTrainPorts } from '../../../activities/train/ports.js';
import { type Model, modelDependencies } from '../../fakes/model.js';
import { temporalAddress } from '../client/temporal.js';
import { connectWorker, workerOptions } from '../temporal-worker.js';
import { clusterNameOf, documentOf, smallModel } from './models.js';
import { eventually, lenientRunSettings, startTrain, type TestTrain } from './trains.js';
import { QuerySafeWorker } from '../../../worker/late-queries.js';

/* A fixture for release train tests with model clusters, an in-process worker and webhook receivers. */

/** Blocks callers of `pass` until the test calls `open`. */
export interface Barrier {
  pass(): Promise<void>;
  readonly reached: Promise<void>;
  open(): void;
}

export function barrier(): Barrier {
  const deferred = (): [Promise<void>, () => void] => {
    let resolve = (): void => undefined;
    return [new Promise<void>((given) => (resolve = given)), () => resolve()];
  };
  const [[reached, reach], [opened, open]] = [deferred(), deferred()];
  return { reached, open, pass: () => (reach(), opened) };
}

export interface FleetCluster {
  readonly name: string;
  readonly document: ClusterSpec;
  readonly model: Model;
  /** Blocks runs and plans when they first observe this cluster. */
  holdLooks(): Barrier;
  /** Blocks the cluster's run during the installation on its first node. */
  holdStep(): Barrier;
}

/** Wraps each activity attempt of one train. `action` is absent for `watchTrain`. */
type ActivityWrapper = (
  call: { action?: TrainAction; attempt: number },
  next: () => Promise<unknown>,
) => Promise<unknown>;

export interface TrainFixture {
  readonly client: Client;
  /** The port through which the worker starts and observes runs. */
  readonly runs: TrainRuns;
  /** The environment from which the worker resolves secrets. */
  readonly env: Record<string, string>;
  cluster(version?: string, model?: Model): FleetCluster;
  start(
    clusters: readonly FleetCluster[],
    fields?: Record<string, unknown>,
    options?: { readonly name?: string; readonly around?: ActivityWrapper },
  ): Promise<TestTrain>;
  /** Starts a run outside any train, as an operator would. */
  startRun(cluster: FleetCluster, to: string): Promise<WorkflowHandle>;
  /** Creates a webhook endpoint that records messages and responds with `status`. */
  receiver(status?: number): { url: string; got: { message: TrainMessage; headers: IncomingHttpHeaders }[] };
  close(): Promise<void>;
}

interface FixtureOptions {
  /**
   * Creates a namespace with only these search attributes. By default, the shared namespace is used, with
   * all.
   */
  readonly attributes?: readonly string[];
  readonly encoded?: boolean;
}

const shortId = (): string => randomUUID().slice(0, 8);
const allAttributes = [...Object.values(searchAttributes), trainAttribute];

/** Creates the fixture on the shared Temporal server. */
export async function createTrainFixture({
  attributes,
  encoded,
}: FixtureOptions = {}): Promise<TrainFixture> {
  const connection = await Connection.connect({ address: temporalAddress() });
  const namespace = attributes ? await newNamespace(connection) : 'default';
  await registerSearchAttributes(connection, namespace, attributes ?? allAttributes);
  const lacking = allAttributes.length - (attributes ?? allAttributes).length;
  const missing = await eventually(
    () => missingSearchAttributes(connection, namespace, allAttributes),
    (names) => names.length === lacking,
  );
  const dataConverter = encoded
    ? {
        payloadCodecs: await loadCodec(inCheckout('test/support/codec.mjs')),
        failureConverterPath: inCheckout('dist/adapters/temporal/encoded-failures.cjs'),
      }
    : undefined;
  const client = new Client({ connection, namespace, dataConverter });
  const taskQueue = `test-${randomUUID()}`;
  const env: Record<string, string> = {};
  const models = new Map<string, ActivityDependencies>();
  const deps = { ...dispatchByCluster(models), secrets: createSecretResolver(env) };
  const ports = createTrainPorts({ client, connection, taskQueue, missing, secrets: deps.secrets });
  const wrappers = new Map<string, ActivityWrapper>();
  const intercept: ActivityInterceptorsFactory = ({ info }) => ({
    inbound: {
      execute: (input, next) => {
        const around = wrappers.get(info.workflowExecution?.workflowId ?? '');
        const { action } = input.args[0] as { action?: TrainAction };
        return around ? around({ action, attempt: info.attempt }, () => next(input)) : next(input);
      },
    },
  });
  const native = await connectWorker(temporalAddress());
  const worker = await QuerySafeWorker.create({
    connection: native,
    namespace,
    taskQueue,
    dataConverter,
    ...workerOptions,
    ...(encoded && { workflowBundle: { codePath: inCheckout('dist/workflow-bundle-encoded.cjs') } }),
    activities: { ...createActivities(deps), ...createTrainActivities(deps, ports) },
    interceptors: { activity: [intercept] },
  });
  const running = worker.run();
  const barriers: Barrier[] = [];
  const track = (one: Barrier): Barrier => (barriers.push(one), one);
  const hooks = await webhooks();
  return {
    client,
    env,
    runs: ports.runs,
    receiver: hooks.receiver,
    cluster(version, model = smallModel(version)) {
      const name = `c-${shortId()}`;
      const modelDeps = modelDependencies(model);
      let observeBarrier: Barrier | undefined;
      models.set(name, {
        ...modelDeps,
        system(cluster) {
          const system = modelDeps.system(cluster);
          return {
            ...system,
            observe: async (...args) => (await observeBarrier?.pass(), system.observe(...args)),
          };
        },
      });
      return {
        name,
        model,
        document: documentOf(model, name),
        holdLooks: () => (observeBarrier = track(barrier())),
        holdStep() {
          const step = track(barrier());
          model.onEffect = (effect) => (effect.startsWith('install ') ? step.pass() : undefined);
          return step;
        },
      };
    },
    start(clusters, fields, { name = `t-${shortId()}`, around } = {}) {
      if (around) wrappers.set(trainIdOf(name), around);
      const documents = clusters.map((c) => c.document);
      return startTrain({ client, taskQueue }, name, documents, fields);
    },
    startRun({ name, document }, to) {
      const upgrade = RollingUpgradeSpec.parse({ name: 'by-hand', cluster: name, to, ...lenientRunSettings });
      return client.workflow.start('rollingUpgrade', {
        workflowId: workflowIdOf(name),
        taskQueue,
        args: [{ cluster: document, upgrade }],
        memo: missing.length > 1 ? { [withoutSearchAttributes]: {} } : {},
      });
    },
    async close() {
      for (const one of barriers) one.open();
      worker.shutdown();
      await running;
      await Promise.all([native.close(), connection.close(), hooks.close()]);
    },
  };
}

async function newNamespace({ workflowService }: Connection): Promise<string> {
  const namespace = `n-${randomUUID()}`;
  const workflowExecutionRetentionPeriod = google.protobuf.Duration.fromObject({ seconds: 86_400 });
  await workflowService.registerNamespace({ namespace, workflowExecutionRetentionPeriod });
  return namespace;
}

/** Returns dependencies that dispatch each call to the model of its cluster. */
function dispatchByCluster(
  models: ReadonlyMap<string, ActivityDependencies>,
): Omit<ActivityDependencies, 'secrets'> {
  const depsFor = (name = ''): ActivityDependencies => {
    const found = models.get(name);
    if (!found) throw new Error(`no model for ${name}`);
    return found;
  };
  const probed = new Map<string, string>();
  return {
    system: (cluster) => depsFor(cluster.name).system(cluster),
    host: (node) => depsFor(clusterNameOf(node)).host(node),
    router: (cluster) => depsFor(cluster.name).router(cluster),
    probe: {
      start(cluster, runId, ...args) {
        probed.set(runId, cluster.name);
        return depsFor(cluster.name).probe.start(cluster, runId, ...args);
      },
      stop: (runId, ctx) => depsFor(probed.get(runId)).probe.stop(runId, ctx),
      ledger: (cluster, ...args) => depsFor(cluster.name).probe.ledger(cluster, ...args),
    },
    temporal: 'the model',
    backupFile: (runId, name) => Promise.resolve(`/backups/${runId}/${name}`),
    writeArtifacts: (state) => depsFor(state.run.cluster).writeArtifacts(state),
  };
}

async function webhooks(): Promise<Pick<TrainFixture, 'receiver' | 'close'>> {
  const receivers = new Map<string, ReturnType<TrainFixture['receiver']> & { status: number }>();
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const to = receivers.get(request.url ?? '');
      to?.got.push({ message: JSON.parse(body) as TrainMessage, headers: request.headers });
      response.writeHead(to?.status ?? 404).end();
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    receiver(status = 200) {
      const path = `/${randomUUID()}`;
      const to = {
        url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`,
        got: [],
        status,
      };
      receivers.set(path, to);
      return to;
    },
    async close() {
      server.close().closeAllConnections();
      await once(server, 'close');
    },
  };
}
