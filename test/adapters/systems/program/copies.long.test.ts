import { createHash } from 'node:crypto';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { EffectContext } from '../../../../core/index.js';
import { createShelfCluster, type ShelfCluster } from '../../../../lab/shelf/cluster.js';
import { createHosts } from '../../../../adapters/registry/hosts.js';
import { createProgramSystem } from '../../../../adapters/systems/program/system.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { adapterWith } from '../../../support/adapter-with.js';

const { backup } = createProgramSystem({ host: createHosts(), secrets: createSecretResolver() });
if (!backup) throw new Error('the system has no backup');
const ctx: EffectContext = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
let shelf: ShelfCluster;

beforeAll(async () => {
  shelf = await createShelfCluster();
  await shelf.admin('n1', 'put', 'color', 'green');
});
afterAll(() => shelf.destroy());

describe('R-OWN-1: comparing nodes through a custom adapter', () => {
  it('compares all nodes at the same log entry during concurrent writes', async () => {
    const writer = { isOver: false };
    let written = 0;
    const writing = (async () => {
      for (; !writer.isOver; written++) await shelf.admin('n2', 'put', `key-${written % 9}`, `${written}`);
    })();
    const seen = [];
    for (let i = 0; i < 4; i++) seen.push(await backup.compare(shelf.cluster, ctx));
    writer.isOver = true;
    await writing;
    expect(written).toBeGreaterThan(4);
    expect(seen.map((s) => s.verdict)).toEqual(['pass', 'pass', 'pass', 'pass']);
    expect(seen[0]?.observed).toMatch(/ [0-9a-f]{16} at entry \d+ on n\d, n\d, n\d$/);
  });

  it('blocks if the digests differ', async () => {
    const cluster = await adapterWith(
      shelf,
      `if [ "$verb $ROLLGATE_NODE" = "compare n2" ]; then honest "$@" | sed 's/"digest":"../"digest":"zz/'; exit; fi`,
    );
    expect(await backup.compare(cluster, ctx)).toMatchObject({
      verdict: 'hold',
      observed: expect.stringMatching(/^at entry \d+: .*n2 zz/) as string,
    });
  });

  it('is inconclusive if a digest is for another entry', async () => {
    const cluster = await adapterWith(
      shelf,
      `if [ "$verb $ROLLGATE_AT" != "compare " ]; then honest "$@" | sed 's/"at":/"at":1/'; exit; fi`,
    );
    expect(await backup.compare(cluster, ctx)).toMatchObject({
      verdict: 'unknown',
      observed: expect.stringMatching(/entry 1(\d+) .*entry \1$/) as string,
    });
  });

  it('is inconclusive if a node is unreachable', async () => {
    await shelf.node('n3', 'stop');
    expect((await backup.compare(shelf.cluster, ctx)).verdict).toBe('unknown');
    await shelf.node('n3', 'start');
  });
});

describe('R-OWN-1: backups through a custom adapter', () => {
  const at = (name: string): string => join(shelf.directory, 'backups', name);

  it('takes the size and hash from the file, and reuses the backup on retry', async () => {
    const saved = await backup.save(shelf.cluster, at('a.db'), ctx);
    const file = await readFile(at('a.db'));
    expect(file.toString()).toContain('["color","green"]\n');
    expect(saved).toEqual({
      path: at('a.db'),
      bytes: file.length,
      sha256: createHash('sha256').update(file).digest('hex'),
      content: expect.stringMatching(/^entry \d+, \d+ keys$/) as string,
    });
    await shelf.admin('n1', 'put', 'color', 'red');
    expect(await backup.save(shelf.cluster, at('a.db'), ctx)).toEqual(saved);
    expect((await readdir(at('.'))).sort()).toEqual(['a.db', 'a.db.json']);
  });

  it('never overwrites a foreign file', async () => {
    await writeFile(at('b.db'), 'of others');
    await expect(backup.save(shelf.cluster, at('b.db'), ctx)).rejects.toMatchObject({
      code: 'BACKUP_UNVERIFIED',
    });
    expect(await readFile(at('b.db'), 'utf8')).toBe('of others');
  });

  it.each([
    {
      lie: 'nothing was written',
      does: `echo '{"applied":99999999,"content":"all"}'`,
      seen: '.partial does not exist',
    },
    {
      lie: 'it is older than what was acknowledged',
      does: `honest "$@" | sed 's/"applied":[0-9]*/"applied":1/'`,
      seen: 'entry 1,',
    },
  ])('rejects a backup if $lie', async ({ does, seen }) => {
    const cluster = await adapterWith(shelf, `if [ "$verb" = backup ]; then ${does}; exit; fi`);
    await expect(backup.save(cluster, at('c.db'), ctx)).rejects.toMatchObject({
      code: 'BACKUP_UNVERIFIED',
      message: expect.stringContaining(seen) as string,
    });
    expect((await readdir(at('.'))).filter((name) => name.startsWith('c.db'))).toEqual([]);
  });
});
