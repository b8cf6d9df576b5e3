import { execFile } from 'node:child_process';
import { appendFileSync, chmodSync, chownSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { Client } from 'pg';
import { expect, onTestFinished } from 'vitest';
import type { ClusterSpec } from '../../../core/index.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { resolveOwner } from '../../../adapters/hosts/local/run-as.js';
import { newReachableDirectory } from '../../../lab/artifact-cache.js';
import { prepareDebianPackages } from '../../../lab/debian.js';
import { preparePostgres, type SampleVersion } from '../../../lab/postgres/binaries.js';
import { superuser } from '../../../lab/postgres/configuration.js';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';
import { ledgerTable, type RestorePoint, restoreScript } from './restore-points.js';

const firstNode = ({ cluster }: SampleCluster) => cluster.nodes[0] ?? expect.fail('the cluster has no node');

export const sqlOn = (sample: SampleCluster) => async (statement: string) => {
  const client = new Client(sample.connection(firstNode(sample).id));
  await client.connect();
  await client.query(statement).finally(() => client.end());
};

export const withBackup = (cluster: ClusterSpec, backup: object = { tool: 'pgbackrest' }): ClusterSpec => ({
  ...cluster,
  settings: { ...cluster.settings, backup },
});

/** Creates a pgBackRest repository for sample clusters of one node, which must be created with `settings`. */
export async function createRepository() {
  const executable = `${await prepareDebianPackages('sid', ['pgbackrest'])}/usr/bin/pgbackrest`;
  const directory = await newReachableDirectory('rollgate-backup-');
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const config = `${directory}/pgbackrest.conf`;
  const paths = ['repo1', 'lock', 'spool'].map((name) => `${name}-path=${directory}/${name}`);
  const options = [
    'repo1-retention-full=1',
    'repo1-bundle=y',
    'start-fast=y',
    'compress-type=lz4',
    'log-level-file=off',
  ];
  writeFileSync(config, ['[global]', ...paths, ...options, ''].join('\n'));
  const sockets = `${directory}/sockets`;
  mkdirSync(sockets);
  chmodSync(sockets, 0o1777);
  let owner: Awaited<ReturnType<typeof resolveOwner>>;
  const shell = async (script: string) =>
    (await promisify(execFile)('sh', ['-c', script], { ...owner, cwd: '/' })).stdout;
  const command = (stanza: string) => `${executable} --config=${config} --stanza=${stanza}`;
  const run = (stanza: string, args: string) => shell(`${command(stanza)} ${args}`);

  /** Lets the cluster's user write the repository, the configuration and the backup job. */
  async function admit(sample: SampleCluster): Promise<void> {
    const layout = layoutOf(firstNode(sample));
    owner = await resolveOwner(layout);
    for (const path of [directory, config, layout.directory])
      if (owner) chownSync(path, owner.uid, owner.gid);
  }
  async function declare(sample: SampleCluster, stanza: string): Promise<void> {
    await admit(sample);
    const node = firstNode(sample);
    const server = {
      path: layoutOf(node).dataDir,
      port: node.address.split(':')[1],
      'socket-path': sockets,
      user: superuser,
    };
    appendFileSync(
      config,
      `[${stanza}]\n${Object.entries(server)
        .map(([key, value = '']) => `pg1-${key}=${value}\n`)
        .join('')}`,
    );
  }
  async function archiveTo(sample: SampleCluster, stanza: string, more = ''): Promise<void> {
    appendFileSync(`${layoutOf(firstNode(sample)).dataDir}/pg_hba.conf`, 'local all all trust\n');
    await sqlOn(sample)(`ALTER SYSTEM SET archive_command = '${command(stanza)} ${more} archive-push %p'`);
    await sqlOn(sample)('SELECT pg_reload_conf(), pg_sleep(0.2)');
  }
  return {
    config,
    settings: { archive_mode: 'on', unix_socket_directories: sockets },
    run,
    admit,
    declare,
    archiveTo,
    /** Creates the stanza `old` and the ledger, and returns the label of the first backup. */
    async startBackups(sample: SampleCluster): Promise<string> {
      await declare(sample, 'old');
      await run('old', 'stanza-create --no-online');
      await archiveTo(sample, 'old');
      await sqlOn(sample)(ledgerTable);
      await run('old', 'backup');
      return /full backup: (\S+)/.exec(await run('old', 'info'))?.[1] ?? '';
    },
    async expectRestorable(
      point: RestorePoint,
      stanza: string,
      version: SampleVersion,
      label = '',
    ): Promise<void> {
      const script = restoreScript({
        pgbackrest: `${command(stanza)} --set=${label}`,
        bin: `${(await preparePostgres(version)).directory}/bin`,
        directory: `${directory}/restored`,
        database: `'dbname=postgres user=${superuser}'`,
        point: point.name,
      });
      point.expectRows(await shell(script));
    },
  };
}
