import { copyFile, mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { findTemporal } from '../../worker/embedded/temporal-binary.js';
import { cacheArtifact } from '../artifact-cache.js';
import { withCondaPackage } from '../conda-forge.js';
import { prepareEtcd, prepareGoTool, usualEtcdVersions } from '../etcd/binaries.js';
import { prepareShelf } from '../shelf/cluster.js';
import { prepareVault } from '../vault/binaries.js';
import { vaultVersions } from './vault.js';

/* Downloads all binaries for `lab.sh`, whose network has no internet access. Prints the directory of Kubernetes. */

const version = '1.34.3';
const packages = ['server', 'node', 'client']
  .map((part) => `kubernetes-${part}=${version}`)
  .concat('coredns=1.8.4', 'kubernetes-helm=4.2.0');
const binaries =
  'kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl coredns helm';

await findTemporal(console.error);
for (const release of usualEtcdVersions) await prepareEtcd(release, console.error);
for (const release of ['1.0.0', '2.0.0'] as const) await prepareShelf(release, console.error);
for (const release of vaultVersions) await prepareVault(release, console.error);
await prepareGoTool('linearizability', console.error);
const kubernetes = await cacheArtifact(`kubernetes-${version}`, async (to) => {
  const directory = `${to}-packages`;
  await mkdir(to);
  await copyFile(join((await prepareEtcd('3.6.16')).directory, 'etcd'), join(to, 'etcd'));
  await withCondaPackage(packages.join(' '), { directory, home: directory }, console.error, async () => {
    for (const name of binaries.split(' ')) await rename(join(directory, 'bin', name), join(to, name));
  });
});
console.log(kubernetes.directory);
