import { join } from 'node:path';
import { inCheckout } from '../checkout.js';
import { prepareGoModule } from '../go-module.js';
import { type CachedArtifact } from '../artifact-cache.js';

const programs = inCheckout('lab/programs');

/** Maps each version to the directory in `lab/programs/` whose go.mod pins it. */
const folders = {
  '3.5.35': 'etcd-3.5',
  '3.6.16': 'etcd-3.6',
  '3.7.3': 'etcd-3.7',
  /**
   * This version has a known bug: if learners were promoted, members crash during the upgrade to 3.6. See
   * https://etcd.io/docs/latest/upgrades/upgrade_3_6/.
   */
  '3.5.19': 'etcd-3.5-known-bad',
} as const;

export type EtcdVersion = keyof typeof folders;
/** The versions that most tests and the test machines need. Others are built on demand. */
export const usualEtcdVersions = ['3.5.35', '3.6.16'] as const satisfies readonly EtcdVersion[];

/**
 * Builds etcd with Go unless it is cached. As in upstream's release archives, `etcd` and `etcdutl` are at the
 * root of the artifact.
 * @throws Error if the build fails
 */
export const prepareEtcd = (
  version: EtcdVersion,
  onProgress?: (line: string) => void,
): Promise<CachedArtifact> =>
  prepareGoModule(
    {
      name: folders[version],
      sources: join(programs, folders[version]),
      programs: { etcd: '.', etcdutl: 'go.etcd.io/etcd/etcdutl/v3' },
      label: `etcd ${version}`,
      takes: 'about a minute on two cores plus download time',
    },
    onProgress,
  );

/**
 * Builds the Go tool in `lab/programs/<name>` unless it is cached. `program` is the path of the binary.
 * @throws Error if the directory does not exist or the build fails
 */
export async function prepareGoTool(
  name: string,
  onProgress?: (line: string) => void,
): Promise<CachedArtifact & { readonly program: string }> {
  const takes = 'a few seconds plus download time';
  const cached = await prepareGoModule(
    { name, sources: join(programs, name), programs: { [name]: '.' }, label: `lab/programs/${name}`, takes },
    onProgress,
  );
  return { ...cached, program: join(cached.directory, name) };
}
