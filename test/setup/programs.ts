import { prepareEtcd, prepareGoTool, usualEtcdVersions } from '../../lab/etcd/binaries.js';
import { preparePostgres, sampleVersions } from '../../lab/postgres/binaries.js';

/** Prepares the binaries that tests need once, so that this does not count toward any test's timeout. */
export default async function setup(): Promise<void> {
  const onProgress = (line: string): void => console.error(line);
  for (const version of sampleVersions) await preparePostgres(version);
  for (const version of usualEtcdVersions) await prepareEtcd(version, onProgress);
  for (const tool of ['linearizability', 'certificates']) await prepareGoTool(tool, onProgress);
}
