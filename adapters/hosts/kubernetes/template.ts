import { type LaunchSpec, type Obstacle, RollgateError } from '../../../core/index.js';
import { compareVersions } from '../../../core/plan/version-path.js';
import type { NodeTemplate, VersionSelection } from '../../../core/ports/node/template.js';
import { checkImage } from './image-check.js';
import { imageOfVersion, versionOfImage } from './images.js';
import { readState, recordProgress } from './lease.js';
import {
  imagePatch,
  kubectl,
  type PodNode,
  readPod,
  readSet,
  setName,
  setPath,
  type StatefulSet,
} from './objects.js';
import { setObstacles } from './set-checks.js';

/*
 * Decides how the pods get a version. If the template names it, they are evicted. Otherwise, rollgate writes the
 * template if it may, patches the pods in a rollback, or waits for the template's owner.
 */

export const imagesRemedy = 'List the image of each version in host.images';

/** Returns the image of a version, or undefined if it cannot be determined. */
export async function findImage(
  node: PodNode,
  set: StatefulSet,
  version: string,
): Promise<string | undefined> {
  const [pod, { previous = {} }] = await Promise.all([readPod(node, set), readState(node)]);
  const known = [set.image, ...Object.values(previous), pod?.image ?? ''];
  return imageOfVersion(node.settings.images, version, known);
}

async function requireImage(node: PodNode, set: StatefulSet, version: string): Promise<string> {
  const image = await findImage(node, set, version);
  if (image !== undefined) return image;
  throw new RollgateError(
    'ARTIFACT_ABSENT',
    `the image of version ${version} is unknown`,
    `${imagesRemedy}.`,
  );
}

/** Checks the image of a new version, or records that of the running version for a rollback. */
export async function prepareVersion(node: PodNode, version: string, launch?: LaunchSpec): Promise<void> {
  const set = await readSet(node);
  const running = (await readPod(node, set))?.image ?? '';
  const hasVersion = (image: string): boolean => versionOfImage(node.settings.images, image) === version;
  if (hasVersion(running))
    await recordProgress(node, {}, { [version]: hasVersion(set.image) ? set.image : running });
  else await checkImage(node, set, { version, image: await requireImage(node, set, version) }, launch);
}

const setImageCommand = (node: PodNode, { container }: StatefulSet, image: string): string =>
  kubectl(node, `set image statefulset/${node.settings.statefulSet} ${container.name}=${image}`);

export async function selectVersion(
  node: PodNode,
  { version, isRollback }: Parameters<NodeTemplate['select']>[0],
  launch: LaunchSpec,
): Promise<VersionSelection> {
  const { writeTemplate, rollback } = node.settings;
  const set = await readSet(node);
  const { run, previous } = await readState(node);
  const image = await requireImage(node, set, version);
  const record = (method: 'evict' | 'patch' | 'wait'): Promise<void> =>
    recordProgress(node, { target: { version, image, method } });
  if (set.image !== image && run.target?.version === version && run.target.method === 'evict') {
    // The owner has withdrawn the version, so only an operator's retry may write the template again.
    await record('wait');
    throw new RollgateError(
      'TEMPLATE_CHANGED',
      `the template of ${setName(node)} was changed from ${run.target.image} to ${set.image} during the run`,
      'If the change was intended, roll back or abort the run. Otherwise, restore the template and retry.',
    );
  }
  // A rollback to an image that the pods have run must not depend on the check.
  if (!isRollback || previous?.[version] !== image) await checkImage(node, set, { version, image }, launch);
  if (set.image === image || writeTemplate) {
    if (set.image !== image) await writeImage(node, set, image);
    await record('evict');
    return {
      description: `The template of ${setName(node)} now names ${image}, so pods with another version will be evicted`,
    };
  }
  if (!isRollback || rollback === 'wait') {
    await record('wait');
    const action = isRollback ? 'revert' : 'update';
    return {
      description: `Waiting for the owner of ${setName(node)} to ${action} its template to ${image}`,
      awaitsOwner: true,
    };
  }
  await record('patch');
  return {
    description: `The template of ${setName(node)} still names ${set.image}, so pods with another version will be patched to ${image}`,
    followUp: {
      what: `Revert the template of ${setName(node)} in its source, because a recreated pod would run ${set.image}`,
      command: setImageCommand(node, set, image),
    },
  };
}

async function writeImage(node: PodNode, set: StatefulSet, image: string): Promise<void> {
  // With another update strategy, the change would make Kubernetes replace all pods.
  const [obstacle] = setObstacles(node, set).filter(({ acceptAs }) => acceptAs === undefined);
  if (obstacle) throw new RollgateError('REHEARSAL_FAILED', obstacle.message, obstacle.remedy);
  await recordProgress(node, {});
  const body = {
    metadata: { resourceVersion: set.object.metadata?.resourceVersion },
    spec: { template: { spec: imagePatch(set.template, set.image, image) } },
  };
  await node.api(setPath(node), { method: 'PATCH', body });
}

/** Without a selected version, the run is a restart, and the template must name the pod's own version. */
export async function whyOutdated(node: PodNode, set: StatefulSet): Promise<Obstacle | undefined> {
  const { target } = (await readState(node)).run;
  if (!target) return whyRestartChangesVersion(node, set);
  const image = target.method === 'wait' ? await requireImage(node, set, target.version) : target.image;
  if (target.method === 'patch' || set.image === image) return undefined;
  return {
    code: 'TEMPLATE_CHANGED',
    message: `the template of ${setName(node)} names ${set.image} instead of ${image}`,
    remedy: `Set the image to ${image} with the tool that manages the StatefulSet.`,
  };
}

async function whyRestartChangesVersion(node: PodNode, set: StatefulSet): Promise<Obstacle | undefined> {
  const { images } = node.settings;
  const { image } = (await readPod(node, set)) ?? set;
  if (versionOfImage(images, image) === versionOfImage(images, set.image)) return undefined;
  return {
    code: 'TEMPLATE_CHANGED',
    message: `a restart would change the version, because a pod runs ${image} and the template of ${setName(node)} names ${set.image}`,
    remedy: 'Revert the template, or use `rollgate upgrade` instead.',
  };
}

export async function whyDrifted(node: PodNode): Promise<Obstacle | undefined> {
  const set = await readSet(node);
  const revision = (await readPod(node, set))?.object.metadata?.labels?.['controller-revision-hash'];
  if (revision === undefined || revision === set.object.status?.updateRevision) return undefined;
  return {
    code: 'TEMPLATE_CHANGED',
    message: `pod ${node.id} lacks the latest change to the template of ${setName(node)}`,
    remedy: 'rollgate restart FILE',
  };
}

export async function inspectTemplate(
  node: PodNode,
  version: string | undefined,
): ReturnType<NodeTemplate['inspect']> {
  const set = await readSet(node);
  if (version === undefined) {
    const obstacle = await whyRestartChangesVersion(node, set);
    return { notes: [], obstacles: obstacle ? [obstacle] : [] };
  }
  const { writeTemplate, rollback } = node.settings;
  const image = (await findImage(node, set, version)) ?? `version ${version}`;
  const isDowngrade = compareVersions(version, versionOfImage(node.settings.images, set.image) ?? '') < 0;
  const withoutWriting =
    isDowngrade && rollback === 'patch' ? 'patches each pod to' : 'waits until its owner changes it to';
  const change = `the run ${writeTemplate ? 'changes it to' : withoutWriting}`;
  const undo = { patch: 'patches the image of each pod', wait: 'waits until the template is reverted' };
  const notes = [
    `the template of ${setName(node)} names ${set.image}${set.image === image ? '' : `, and ${change} ${image}`}; a rollback ${writeTemplate ? 'restores the template' : undo[rollback]}`,
    `once the template names ${image}, any pod that is evicted or deleted restarts with that image, regardless of approvals and maintenance windows`,
    ...(writeTemplate || rollback !== 'patch'
      ? []
      : [
          'a patched pod stays in its Services while it restarts, so some new connections fail until its readiness probe does; with "rollback: wait", pods are evicted instead',
        ]),
  ];
  return { notes, obstacles: [] };
}
