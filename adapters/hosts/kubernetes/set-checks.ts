import type { Obstacle } from '../../../core/index.js';
import { kubectl, setName, type SetReference, type StatefulSet } from './objects.js';
import { whyEphemeral } from './data-volume.js';

/** Returns the reasons why the pods of a StatefulSet cannot be replaced safely, according to its definition. */
export function setObstacles(reference: SetReference, set: StatefulSet): Obstacle[] {
  const { metadata, spec } = set.object;
  const name = setName(reference);
  const obstacles: Obstacle[] = (metadata?.ownerReferences ?? []).map((owner) => ({
    code: 'OPERATOR_OWNED',
    message: `${name} is owned by ${owner.kind} ${owner.name} (${owner.apiVersion}), whose operator manages its pods`,
    remedy: `Upgrade the cluster through ${owner.kind} ${owner.name} instead.`,
  }));
  const strategy = spec?.updateStrategy?.type ?? 'RollingUpdate';
  if (strategy !== 'OnDelete') {
    const patch = JSON.stringify({ spec: { updateStrategy: { type: 'OnDelete', rollingUpdate: null } } });
    obstacles.push({
      code: 'UPDATE_STRATEGY',
      message: `${name} has the update strategy ${strategy}, so Kubernetes replaces its pods regardless of their roles`,
      remedy: `Set updateStrategy.type to OnDelete in its manifest or chart, or run: ${kubectl(reference, `patch statefulset ${reference.settings.statefulSet} -p '${patch}'`)}`,
    });
  }
  const reason = whyEphemeral(set);
  if (reason !== undefined) {
    obstacles.push({
      code: 'EPHEMERAL_DATA',
      message: `container ${set.container.name} of ${name} ${reason}, so a replaced pod loses its data`,
      remedy: 'Store the data in a volume claim, unless the service can rejoin without its data.',
      acceptAs: 'ephemeral-data',
    });
  }
  const hooks = set.template.containers.flatMap(({ lifecycle }) => lifecycle?.preStop ?? []);
  for (const { exec, sleep, httpGet } of hooks) {
    const hook = exec?.command?.join(' ') ?? httpGet?.path ?? '';
    if (sleep ?? onlyDelaysShutdown(hook)) continue;
    obstacles.push({
      code: 'PRESTOP_HOOK',
      message: `${name} has a preStop hook whose effect rollgate cannot determine: ${hook.slice(0, 200)}`,
      remedy: 'Make sure that the hook does not remove the member from the cluster.',
      acceptAs: 'prestop-hook',
    });
  }
  return obstacles;
}

const onlyDelaysShutdown = (command: string): boolean =>
  command
    .replace(/^\S*sh -\w*c /, '')
    .trim()
    .split(/&&|;|\n/)
    .every((part) => /^((\S*\/)?sleep \w+|kill( -(SIG)?TERM)? (1|\$\(pidof \w+\)))$/.test(part.trim()));
