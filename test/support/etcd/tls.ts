import { execFile } from 'node:child_process';
import { mkdir, readFile } from 'node:fs/promises';
import { request } from 'node:https';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ClusterSpec } from '../../../core/index.js';
import { prepareGoTool } from '../../../lab/etcd/binaries.js';
import type { EtcdSampleCluster } from '../../../lab/etcd/sample-cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { startOn } from './manual-operations.js';

const run = promisify(execFile);

export interface Tls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** Creates a CA, a server certificate for the loopback interface and a client certificate. */
export async function makeCertificates(directory: string): Promise<{ server: Tls; client: Tls }> {
  await mkdir(directory);
  const { program } = await prepareGoTool('certificates');
  await run(program, [directory]);
  const filesFor = (name: string): Tls => ({
    ca: join(directory, 'ca.pem'),
    cert: join(directory, `${name}.pem`),
    key: join(directory, `${name}.key`),
  });
  return { server: filesFor('server'), client: filesFor('client') };
}

/** Queries a member's `/health` endpoint without using rollgate's client. */
async function isHealthy(address: string, tls: Tls): Promise<boolean> {
  const [ca, cert, key] = await Promise.all([tls.ca, tls.cert, tls.key].map((path) => readFile(path)));
  return new Promise((resolve, reject) => {
    const healthRequest = request(
      `https://${address}/health`,
      { ca, cert, key, timeout: 2000 },
      (response) => {
        let text = '';
        response.on('data', (chunk: Buffer) => (text += chunk.toString()));
        response.on('end', () => resolve(text.includes('"true"')));
      },
    );
    healthRequest.on('error', reject);
    healthRequest.end();
  });
}

/** Restarts the members with mutual TLS for clients and returns the updated cluster spec. */
export async function withClientTls(sample: EtcdSampleCluster): Promise<ClusterSpec> {
  const { server, client } = await makeCertificates(join(sample.directory, 'certificates'));
  await sample.stop();
  const cluster: ClusterSpec = {
    ...sample.cluster,
    settings: {
      ...sample.cluster.settings,
      tls: client,
      args: [
        `--cert-file=${server.cert}`,
        `--key-file=${server.key}`,
        `--trusted-ca-file=${server.ca}`,
        '--client-cert-auth',
      ],
    },
  };
  await Promise.all(cluster.nodes.map((node) => startOn(cluster, node.id)));
  for (const { id, address } of cluster.nodes) {
    await until(`${id} is healthy over TLS`, () => isHealthy(address, client));
  }
  return cluster;
}
