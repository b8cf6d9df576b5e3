import { stringify } from 'yaml';
import { apiVersion, ClusterSpec } from '../../core/index.js';
import { discoverCluster } from '../../adapters/discovery/index.js';
import { inCheckout } from '../checkout.js';
import { buildImage, execute, imageName, kubectl, namespace, nodeAddress } from './commands.js';
import { awaitReady } from './statefulset.js';

/* Installs workers from the Helm chart. Their image has only Node.js and a few tools, and mounts this checkout. */

interface Edits {
  readonly host?: object;
  readonly settings?: object;
}

/** Returns the result of `rollgate discover`, with an operator's edits. */
export async function discover(name: string, { host, settings }: Edits = {}): Promise<ClusterSpec> {
  const { spec } = await discoverCluster({
    url: `k8s://${namespace}/${name}`,
    tls: {},
    signal: AbortSignal.timeout(60_000),
  });
  const nodes = spec.nodes.map((node) => ({ ...node, host: { ...(node.host as object), ...host } }));
  return ClusterSpec.parse({ ...spec, name, nodes, settings: { ...spec.settings, ...settings } });
}

export const clusterYaml = ({ name, ...spec }: ClusterSpec): string =>
  stringify({ apiVersion, kind: 'Cluster', metadata: { name }, spec });

interface WorkerOptions {
  /** The name of the Helm release, its namespace and its task queue. */
  readonly release?: string;
  readonly values?: Readonly<Record<string, unknown>> & { readonly replicas?: number };
  /** Maps paths in the pod to paths on this host. */
  readonly mounts?: Readonly<Record<string, string>>;
  /** The entries of the Secret `credentials`, which become environment variables and files in `/etc/rollgate`. */
  readonly secrets?: Readonly<Record<string, string>>;
}

export async function installWorkers(
  clusters: readonly ClusterSpec[],
  { release = 'rollgate', values, mounts, secrets }: WorkerOptions = {},
): Promise<void> {
  await buildImage(
    'rollgate:checkout',
    [process.execPath, '/usr/bin/ssh', '/usr/bin/flock', '/bin/bash'],
    ['node', '/opt/rollgate/dist/client/cli/main.js'],
  );
  const checkout = ['dist', 'node_modules', 'package.json'].map((path) => [
    `/opt/rollgate/${path}`,
    inCheckout(path),
  ]);
  const paths = [...checkout, ...Object.entries(mounts ?? {})];
  await kubectl('create', 'namespace', release);
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'credentials' }, stringData: secrets };
  await execute('kubectl', ['-n', release, 'create', '-f', '-'], secret);
  await execute(
    'helm',
    ['install', '-n', release, release, inCheckout('charts/rollgate-worker'), '-f', '-'],
    {
      image: { repository: imageName('rollgate'), tag: 'checkout' },
      temporal: {
        address: process.env['TEMPORAL_ADDRESS']?.replace('127.0.0.1', nodeAddress ?? ''),
        taskQueue: release,
      },
      inventory: Object.fromEntries(clusters.map((cluster) => [cluster.name, clusterYaml(cluster)])),
      statefulSets: clusters.flatMap(({ nodes }) => {
        const { statefulSet: name, writeTemplate, rollback }: Record<string, unknown> = nodes[0]?.host ?? {};
        return name === undefined ? [] : { namespace, name, replicas: nodes.length, writeTemplate, rollback };
      }),
      resources: { requests: { cpu: '100m' } },
      envFrom: [{ secretRef: { name: 'credentials' } }],
      volumes: [
        { name: 'credentials', secret: { secretName: 'credentials' } },
        ...paths.map(([, path], i) => ({ name: `host-${i}`, hostPath: { path } })),
      ],
      volumeMounts: [
        { name: 'credentials', mountPath: '/etc/rollgate' },
        ...paths.map(([mountPath], i) => ({ name: `host-${i}`, mountPath, readOnly: true })),
      ],
      ...values,
    },
  );
  await awaitReady(release, release, values?.replicas ?? 1);
}

/** Deletes a worker's pod without time to finish its activities. */
export const deleteWorkerPod = (release = 'rollgate', pod = `${release}-0`): Promise<string> =>
  kubectl('-n', release, 'delete', 'pod', pod, '--grace-period=1');
