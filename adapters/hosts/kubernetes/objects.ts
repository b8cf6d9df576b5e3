import type {
  V1Container,
  V1ContainerStatus,
  V1Pod,
  V1PodSpec,
  V1StatefulSet,
} from '@kubernetes/client-node';
import { type EffectContext, RollgateError } from '../../../core/index.js';
import type { Api } from './api.js';
import type { KubernetesHostSettings } from './settings.js';

export interface SetReference {
  readonly api: Api;
  readonly settings: Pick<KubernetesHostSettings, 'namespace' | 'statefulSet' | 'container'>;
}

/** One node during one operation. `id` is the name of its pod. */
export interface PodNode extends SetReference {
  readonly id: string;
  readonly settings: KubernetesHostSettings;
  readonly ctx: EffectContext;
}

export const pollMs = 250;

export const setName = ({ settings }: SetReference): string =>
  `StatefulSet ${settings.namespace}/${settings.statefulSet}`;
export const setPath = ({ settings }: SetReference): string =>
  `/apis/apps/v1/namespaces/${settings.namespace}/statefulsets/${settings.statefulSet}`;
export const podsPath = ({ settings }: SetReference): string =>
  `/api/v1/namespaces/${settings.namespace}/pods`;
export const kubectl = ({ settings }: SetReference, command: string): string =>
  `kubectl -n ${settings.namespace} ${command}`;

export interface StatefulSet {
  readonly object: V1StatefulSet;
  readonly template: V1PodSpec;
  /** The server's container in the template. */
  readonly container: V1Container;
  readonly image: string;
  /** The names of the pods, in the order of their ordinals. */
  readonly pods: readonly string[];
}

/** @throws SPEC_INVALID if the StatefulSet or the container does not exist. */
export async function readSet(reference: SetReference): Promise<StatefulSet> {
  const { api, settings } = reference;
  const { body: object } = await api<V1StatefulSet>(setPath(reference), { allow: [404] });
  if (!object?.spec?.template.spec) {
    const remedy = 'Correct the namespace and name. To list them, run: kubectl get statefulsets -A';
    throw new RollgateError('SPEC_INVALID', `${setName(reference)} does not exist`, remedy);
  }
  const { replicas = 1, ordinals } = object.spec;
  const template = object.spec.template.spec;
  const container = template.containers.find(({ name }) => name === (settings.container ?? name));
  if (!container) {
    throw new RollgateError(
      'SPEC_INVALID',
      `${setName(reference)} has no container named ${settings.container ?? ''}`,
      `Set host.container to one of these names: ${template.containers.map(({ name }) => name).join(', ')}.`,
    );
  }
  const pods = Array.from(
    { length: replicas },
    (_, i) => `${settings.statefulSet}-${(ordinals?.start ?? 0) + i}`,
  );
  return { object, template, container, image: container.image ?? '', pods };
}

export interface Pod {
  readonly object: V1Pod;
  readonly name: string;
  readonly uid: string;
  readonly isTerminating: boolean;
  readonly isReady: boolean;
  /** The image and status of the server's container. */
  readonly image: string;
  readonly status: V1ContainerStatus | undefined;
}

export async function readPod(node: PodNode, set: StatefulSet, name = node.id): Promise<Pod | undefined> {
  const { body: object } = await node.api<V1Pod>(`${podsPath(node)}/${name}`, { allow: [404] });
  if (!object) return undefined;
  const { metadata, spec, status } = object;
  const isServer = (container: { name: string }): boolean => container.name === set.container.name;
  return {
    object,
    name,
    uid: metadata?.uid ?? '',
    isTerminating: metadata?.deletionTimestamp !== undefined,
    isReady: status?.conditions?.some((c) => c.type === 'Ready' && c.status === 'True') === true,
    image: spec?.containers.find(isServer)?.image ?? '',
    status: status?.containerStatuses?.find(isServer),
  };
}

export const isRunning = (pod: Pod | undefined): boolean =>
  pod?.status?.state?.running !== undefined && !pod.isTerminating;

/** Returns the server's container or an init container if the kubelet could not start it. */
export const findFailedContainer = ({ status, object }: Pod): V1ContainerStatus | undefined =>
  [...(object.status?.initContainerStatuses ?? []), status].find((container) =>
    /BackOff|Err|Invalid/.test(container?.state?.waiting?.reason ?? ''),
  );

export function describePod(pod: Pod | undefined): string {
  if (!pod) return 'the pod does not exist';
  if (pod.isTerminating) return 'the pod is terminating';
  const { state, lastState } = findFailedContainer(pod) ?? pod.status ?? {};
  const isCrashing = state?.waiting?.reason === 'CrashLoopBackOff';
  const exit = isCrashing ? lastState?.terminated : state?.terminated;
  if (exit)
    return [`the container exited with code ${exit.exitCode}`, exit.message].filter(Boolean).join(': ');
  const { status = {} } = pod.object;
  const { reason, message } =
    state?.waiting ?? status.conditions?.find((c) => c.status === 'False') ?? status;
  return [reason ?? status.phase, message].filter(Boolean).join(': ');
}

/** Returns an empty string if the container has not started. */
export async function readLog(node: PodNode, pod: Pod): Promise<string> {
  const container = (findFailedContainer(pod) ?? pod.status)?.name ?? '';
  const path = `${podsPath(node)}/${pod.name}/log?container=${container}&tailLines=10&limitBytes=4000`;
  return (await node.api<string>(path, { allow: [400, 404] })).body?.trim() ?? '';
}

/** Builds a patch for every container with the image `from`, because charts reuse it in init containers. */
export function imagePatch(
  { containers, initContainers = [] }: V1PodSpec,
  from: string,
  image: string,
): V1PodSpec {
  const patch = (list: readonly V1Container[]): V1Container[] =>
    list.filter((container) => container.image === from).map(({ name }) => ({ name, image }));
  return { containers: patch(containers), initContainers: patch(initContainers) };
}
