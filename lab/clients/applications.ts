import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { cacheArtifact } from '../artifact-cache.js';
import { inCheckout } from '../checkout.js';
import { pythonWith } from '../python.js';
import { javaCommand } from './java.js';

/*
 * Sample applications whose drivers cache type OIDs. Each connects to the database `app` as `app`, inserts a row and
 * reads it back ten times a second, and never retries. It prints `ok` or the problem for each request.
 */

/** Sequelize derives the name of the enum from its table and column. */
export const applicationSchema = `
  CREATE EXTENSION hstore; CREATE EXTENSION vector; SET ROLE app;
  CREATE TYPE enum_item_moods AS ENUM ('calm', 'glad');
  CREATE TABLE item (id serial PRIMARY KEY, client text, n int, attrs hstore, moods enum_item_moods[], embedding vector(3), UNIQUE (client, n))`;

const npmPackages = ['sequelize@6.37.8', 'pg@8.23.1', 'pg-hstore@2.3.4'];

/** Returns the command of each application, to which the caller appends a local port. */
export async function applicationCommands(): Promise<Record<string, string[]>> {
  const python = [
    await pythonWith('django', '6.1.4', 'psycopg==3.3.11', 'psycopg-binary==3.3.11', 'pgvector==0.5.1'),
    '-B',
    inCheckout('lab/clients/python_client.py'),
  ];
  const { directory } = await cacheArtifact(npmPackages.join('-'), async (to) => {
    await promisify(execFile)('npm', [
      'install',
      '--prefix',
      to,
      '--ignore-scripts',
      '--no-audit',
      ...npmPackages,
    ]);
  });
  return {
    django: [...python, 'django'],
    pgvector: [...python, 'pgvector'],
    sequelize: [process.execPath, inCheckout('lab/clients/sequelize-client.mjs'), directory],
    jdbc: await javaCommand('JdbcClient.java'),
  };
}
