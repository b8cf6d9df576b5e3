import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { cacheArtifact } from '../artifact-cache.js';
import { inCheckout } from '../checkout.js';

const debeziumVersion = '3.8.0.Final';

/** Returns the command that runs a Java source file of this directory with Debezium and the JDBC driver. */
export async function javaCommand(file: string): Promise<string[]> {
  const { directory } = await cacheArtifact(`debezium-${debeziumVersion}`, async (to) => {
    await promisify(execFile)('mvn', [
      '--batch-mode',
      '--quiet',
      `--file=${inCheckout('lab/clients/pom.xml')}`,
      `-Ddebezium.version=${debeziumVersion}`,
      `-DoutputDirectory=${to}`,
      'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies',
    ]);
  });
  const savingCpu = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];
  return ['java', ...savingCpu, '-cp', `${directory}/*`, inCheckout(`lab/clients/${file}`)];
}
