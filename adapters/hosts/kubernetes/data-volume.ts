import { posix } from 'node:path';
import type { V1Container, V1VolumeMount } from '@kubernetes/client-node';
import type { StatefulSet } from './objects.js';

/**
 * Returns why the server's data would not survive its pod, or undefined if it appears to be persistent. If the
 * container does not declare its data directory, the names and paths of the mounts are the only evidence.
 */
export function whyEphemeral(set: StatefulSet): string | undefined {
  const mounts = set.container.volumeMounts ?? [];
  const persistent = mounts.filter((mount) => isPersistent(set, mount));
  const directory = declaredDataDir(set.container);
  if (directory !== undefined) {
    const [innermost] = mounts
      .filter(({ mountPath }) => posix.join(directory, '/').startsWith(posix.join(mountPath, '/')))
      .sort((a, b) => b.mountPath.length - a.mountPath.length);
    if (innermost && persistent.includes(innermost)) return undefined;
    return `has no persistent volume at its data directory ${directory}`;
  }
  if (persistent.some((mount) => /data/.test(`${mount.name} ${mount.mountPath}`) && !isAuxiliary(mount)))
    return undefined;
  const data = mounts.find(
    (mount) => !mount.readOnly && (mount.name === 'data' || /\/data\/?$/.test(mount.mountPath)),
  );
  if (data)
    return persistent.includes(data) ? undefined : `mounts the temporary volume ${data.name} for its data`;
  return persistent.every(isAuxiliary) ? 'mounts no persistent volume for its data' : undefined;
}

function isPersistent({ object, template }: StatefulSet, { name, readOnly }: V1VolumeMount): boolean {
  if (readOnly) return false;
  if (object.spec?.volumeClaimTemplates?.some(({ metadata }) => metadata?.name === name)) return true;
  const { persistentVolumeClaim: claim, hostPath } = template.volumes?.find((v) => v.name === name) ?? {};
  if (claim) return !claim.readOnly;
  if (!hostPath || /File|Socket/.test(hostPath.type ?? '')) return false;
  return !/^\/(etc|proc|sys|(var\/)?run|usr\/share)(\/|$)/.test(hostPath.path);
}

const isAuxiliary = ({ name, mountPath }: V1VolumeMount): boolean =>
  /\b(audit|backup|snapshot|cert|tls|plugin)s?\b| \/(var|vault)\/logs?\b/.test(`${name} ${mountPath}`);

/** Returns an absolute path, which can contain variables such as the pod's name. */
function declaredDataDir({ command = [], args = [], env = [] }: V1Container): string | undefined {
  // A script can also pass the option to a restore tool, but it starts the server last.
  const option = [...[...command, ...args].join(' ').matchAll(/--data-?dir[= ]+["']?([^\s"';]+)/g)].at(-1);
  const path = option?.[1] ?? env.find(({ name }) => /^(ETCD_DATA_DIR|VAULT_RAFT_PATH)$/.test(name))?.value;
  return path?.startsWith('/') ? path : undefined;
}
