import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import type { V1ResourceAttributes, V1SelfSubjectAccessReview } from '@kubernetes/client-node';
import { messageOf, notTried, type Obstacle, otherServerAt } from '../../../core/index.js';
import { whyEvictionRefused } from './eviction.js';
import { checkPod, checkPodName } from './image-check.js';
import { leaseName } from './lease.js';
import {
  describePod,
  findFailedContainer,
  kubectl,
  type Pod,
  type PodNode,
  podsPath,
  readPod,
  readSet,
  setName,
  type StatefulSet,
} from './objects.js';
import { setObstacles } from './set-checks.js';

/** Checks everything that replacing a pod needs, with dry runs in place of changes. */
export async function preflight(node: PodNode, address: string): Promise<Obstacle[]> {
  const denied = await permissionObstacles(node, requiredPermissions(node));
  if (denied.length > 0) return denied;
  const set = await readSet(node);
  if (!set.pods.includes(node.id))
    return [
      otherServerAt(node.id, `${setName(node)} has no pod named ${node.id} (pods: ${set.pods.join(', ')})`),
    ];
  // The StatefulSet may have been scaled up since the Role was created.
  const unreadable = await permissionObstacles(
    node,
    set.pods.map((name) => ({ resource: 'pods', name, verb: 'get' })),
  );
  if (unreadable.length > 0) return unreadable;
  const pods = await Promise.all(set.pods.map((name) => readPod(node, set, name)));
  const pod = pods[set.pods.indexOf(node.id)];
  if (!pod) return [...setObstacles(node, set), notTried(node.id, 'the pod does not exist')];
  if (findFailedContainer(pod)) return [...setObstacles(node, set), startFailure(node, pod)];
  const results = await Promise.all([
    whyWrongAddress(pod, pods, address),
    whyCheckPodRejected(node, set, pod),
    // While a pod is not ready, a refusal is temporary, and the run waits for it to end.
    pods.every((other) => other?.isReady && !other.isTerminating) ? whyEvictionRefused(node, pod) : undefined,
  ]);
  return [...setObstacles(node, set), ...results.filter((obstacle) => obstacle !== undefined)];
}

const startFailure = (node: PodNode, pod: Pod): Obstacle => ({
  code: 'HOST_START_FAILED',
  node: node.id,
  message: `pod ${node.id} does not start: ${describePod(pod)}`,
  remedy: `Correct or revert the template, then recreate the pod: ${kubectl(node, `delete pod ${node.id}`)}`,
});

/** The Helm chart grants exactly these permissions. */
function requiredPermissions(node: PodNode): V1ResourceAttributes[] {
  const { statefulSet, writeTemplate, rollback } = node.settings;
  const [set, lease, member, check] = [
    { group: 'apps', resource: 'statefulsets', name: statefulSet },
    { group: 'coordination.k8s.io', resource: 'leases', name: leaseName(node) },
    { resource: 'pods', name: node.id },
    { resource: 'pods', name: checkPodName(node) },
  ];
  return [
    ...[set, lease, member, check].map((object) => ({ ...object, verb: 'get' })),
    ...[member, check].map((object) => ({ ...object, subresource: 'log', verb: 'get' })),
    ...[lease, check].map((object) => ({ ...object, name: undefined, verb: 'create' })),
    { ...lease, verb: 'update' },
    { ...check, verb: 'delete' },
    { ...member, subresource: 'eviction', verb: 'create' },
    ...(writeTemplate ? [{ ...set, verb: 'patch' }] : []),
    ...(!writeTemplate && rollback === 'patch' ? [{ ...member, verb: 'patch' }] : []),
  ];
}

async function permissionObstacles(
  node: PodNode,
  required: readonly V1ResourceAttributes[],
): Promise<Obstacle[]> {
  const { namespace } = node.settings;
  const reviews = required.map(async (permission) => {
    const { body } = await node.api<V1SelfSubjectAccessReview>(
      '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews',
      {
        method: 'POST',
        body: { spec: { resourceAttributes: { ...permission, namespace } } },
      },
    );
    const { verb = '', resource, name, subresource } = permission;
    return body?.status?.allowed
      ? []
      : [`${verb} ${[resource, name, subresource].filter(Boolean).join('/')}`];
  });
  const missing = (await Promise.all(reviews)).flat();
  if (missing.length === 0) return [];
  return [
    {
      code: 'RBAC_MISSING',
      node: node.id,
      message: `the worker lacks these permissions in namespace ${namespace}: ${missing.join(', ')}`,
      remedy: `List ${setName(node)} under statefulSets in the values of the worker's Helm chart, with the same replicas, writeTemplate and rollback as the cluster.`,
    },
  ];
}

async function whyCheckPodRejected(node: PodNode, set: StatefulSet, pod: Pod): Promise<Obstacle | undefined> {
  const body = checkPod(node, set, pod, set.image);
  const response = await node.api(`${podsPath(node)}?dryRun=All`, {
    method: 'POST',
    body,
    allow: [400, 403, 409, 422],
  });
  // A conflict is the pod of an interrupted check, which the run replaces.
  if (response.error === undefined || response.status === 409) return undefined;
  return {
    code: 'KUBERNETES_REFUSED',
    node: node.id,
    message: `Kubernetes rejects the temporary pod that tests a new image: ${response.error}`,
    remedy:
      'Allow pods with the label app.kubernetes.io/name=rollgate-check in the quota or admission policy.',
  };
}

/** Verifies that the server which rollgate observes runs in the pod which it would evict. */
async function whyWrongAddress(
  pod: Pod,
  pods: readonly (Pod | undefined)[],
  address: string,
): Promise<Obstacle | undefined> {
  const host = address.replace(/:\d+$/, '').replace(/[[\]]/g, '');
  let resolved: string[];
  try {
    resolved = (await lookup(host, { all: true })).map((entry) => entry.address);
  } catch (error) {
    return notTried(pod.name, messageOf(error));
  }
  const reached = pods.filter((other) =>
    other?.object.status?.podIPs?.some(({ ip }) => resolved.includes(ip)),
  );
  const other = reached.find((candidate) => candidate !== pod);
  if (other)
    return otherServerAt(pod.name, `the address of ${pod.name}, ${address}, leads to pod ${other.name}`);
  if (reached.length > 0 && (isIP(host) === 0 || pod.object.spec?.hostNetwork)) return undefined;
  return {
    code: 'ADDRESS_UNVERIFIED',
    node: pod.name,
    message: `could not verify that ${address} (${resolved.join(', ')}) leads to pod ${pod.name} and to its replacement`,
    remedy: "Use the pod's name under the headless Service, as in POD.SERVICE.NAMESPACE.svc.",
    acceptAs: 'address-unverified',
  };
}
