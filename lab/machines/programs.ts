import { prepareEtcd, prepareGoTool, usualEtcdVersions } from '../etcd/binaries.js';
import { majorOfSample, preparePostgres, samplePgDump } from '../postgres/binaries.js';
import { findTemporal } from '../temporal-binary.js';

/*
 * Beside the machines there is no way out, so everything is made before. Prints a line for each version that is to be on
 * them: the system, the version, and the directory that holds it.
 */
const progress = (line: string): void => console.error(line);
await findTemporal(progress);
await prepareGoTool('linearizability', progress);
await samplePgDump();
// The first one is installed on every machine.
for (const version of ['17.5', '17.10', '14.23', '18.4'] as const) {
  const { directory } = await preparePostgres(version, `/usr/lib/postgresql/${majorOfSample(version)}`);
  console.log('postgres', version, directory);
}
for (const version of usualEtcdVersions)
  console.log('etcd', version, (await prepareEtcd(version, progress)).directory);
