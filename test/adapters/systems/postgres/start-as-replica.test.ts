import { appendFile, readFile, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { nodeSpec } from '../../../../core/index.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { createSessions } from '../../../../adapters/systems/postgres/server/sessions.js';
import { repoint } from '../../../../adapters/systems/postgres/upgrade/replica.js';
import { realCluster } from './fixture.js';

test('restarts a replica with primary_conninfo in postgresql.conf, although its primary has none', async () => {
  const real = await realCluster();
  try {
    const { dataDir } = layoutOf(nodeSpec(real.cluster, 'pg-2'));
    const [main, own] = [join(dataDir, 'postgresql.conf'), join(dataDir, 'postgresql.auto.conf')];
    const lines = (await readFile(own, 'utf8')).split('\n');
    const isConnection = (line: string): boolean => line.startsWith('primary_conninfo');
    expect(lines.filter(isConnection)).toHaveLength(1);
    await real.stop('pg-2');
    await writeFile(main, `${await readFile(main, 'utf8')}\n${lines.find(isConnection) ?? ''}\n`);
    await writeFile(own, lines.filter((line) => !isConnection(line)).join('\n'));
    expect(await real.sql('pg-1', "SELECT current_setting('primary_conninfo') AS now")).toEqual([
      { now: '' },
    ]);

    await real.system.startAsReplica(real.cluster, 'pg-2', 'pg-1', real.ctx);
    await real.start('pg-2');
    await real.streaming('pg-1', ['pg-2']);
  } finally {
    await real.dispose();
  }
});

test('keeps lines of postgresql.auto.conf that are not UTF-8 when the upstream changes', async () => {
  const real = await realCluster();
  try {
    const file = join(layoutOf(nodeSpec(real.cluster, 'pg-2')).dataDir, 'postgresql.auto.conf');
    await real.stop('pg-2');
    await appendFile(file, '# café\n', 'latin1');
    await real.system.startAsReplica(real.cluster, 'pg-2', 'pg-3', real.ctx);
    const text = await readFile(file, 'latin1');
    expect(text).toContain(nodeSpec(real.cluster, 'pg-3').address.split(':')[1]);
    expect(text).toContain('# café\n');
  } finally {
    await real.dispose();
  }
});

test("keeps the primary's host name in primary_conninfo", async () => {
  const real = await realCluster();
  try {
    const file = join(layoutOf(nodeSpec(real.cluster, 'pg-2')).dataDir, 'postgresql.auto.conf');
    const original = await readFile(file, 'utf8');
    expect(original).toContain('127.0.0.1');
    // The name need not resolve on this host, because a delayed replica does not have to be streaming.
    const named = `${original.replace('127.0.0.1', hostname())}recovery_min_apply_delay = 1\n`;
    await real.stop('pg-2');
    await writeFile(file, named);
    await real.system.startAsReplica(real.cluster, 'pg-2', 'pg-1', real.ctx);
    await real.start('pg-2');
    await real.ready('pg-2');
    const sessions = createSessions(createSecretResolver());
    const pointAt = (id: string) =>
      sessions.withClient(real.cluster, id, (client) =>
        repoint(sessions, real.cluster, 'pg-2', { id, client }),
      );
    await pointAt('pg-1');
    expect(await readFile(file, 'utf8')).toBe(named);
    await pointAt('pg-3');
    expect(await readFile(file, 'utf8')).toContain('127.0.0.1');
  } finally {
    await real.dispose();
  }
});
