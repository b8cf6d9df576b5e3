import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { inCheckout } from '../../../../lab/checkout.js';

const lines = (of: number, more = ''): string => `app = host=db-${of}${more}\n${'; a comment\n'.repeat(80)}`;

test.each([
  { what: 'a longer text', text: lines(2, ' port=5432'), room: 'unlimited', there: lines(2, ' port=5432') },
  { what: 'a shorter text', text: 'app = host=db-2\n', room: 'unlimited', there: 'app = host=db-2\n' },
  { what: 'a text of the same length, on a full disk', text: lines(2), room: '2', there: lines(2) },
  {
    what: 'a text that does not fit on the disk',
    text: lines(2, ' '.repeat(100)),
    room: '2',
    there: lines(1),
  },
])('R-ROUTE-2: writing $what never corrupts the configuration file', ({ text, room, there }) => {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-file-'));
  const file = join(directory, 'databases.ini');
  try {
    writeFileSync(file, lines(1));
    // `ulimit -f`, in 512-byte blocks, simulates a full disk.
    const script = `trap '' XFSZ; ulimit -f ${room}; cd ${inCheckout('adapters/routers/pgbouncer')}; . ./edit-config.sh; overwrite_file "$1" "$2" && echo done || echo refused`;
    const args = ['-c', script, 'sh', file, text];
    const said = execFileSync('/bin/sh', args, { encoding: 'utf8', stdio: 'pipe' });
    expect([said, readFileSync(file, 'utf8')]).toEqual([there === text ? 'done\n' : 'refused\n', there]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
