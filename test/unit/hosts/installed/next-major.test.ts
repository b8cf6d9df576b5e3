import { expect, test } from 'vitest';
import { hostForMajor } from '../../../../adapters/hosts/installed/next-major.js';

const host = (destination: string, kind: 'apt' | 'dnf', [unit = '', name = '', dataDir = '']: string[]) =>
  ({
    kind: 'installed',
    machine: { kind: 'ssh', destination },
    service: { kind: 'systemd', unit },
    package: { kind, name },
    dataDir,
    user: 'postgres',
  }) as const;

test.each([
  [
    'apt',
    'postgresql@14-main postgresql-14 /var/lib/postgresql/14/main',
    'postgresql@18-main postgresql-18 /var/lib/postgresql/18/main',
  ],
  [
    'dnf',
    'postgresql-14 postgresql14-server /var/lib/pgsql/14/data',
    'postgresql-18 postgresql18-server /var/lib/pgsql/18/data',
  ],
  ['apt', 'patroni postgresql-14 /disk114/2014/1.14/pg14', 'patroni postgresql-18 /disk114/2014/1.14/pg18'],
] as const)(
  'R-HOST-2: derives version 18 host settings from version 14 for %s with %s',
  (kind, before, after) => {
    const wanted = host('10.0.0.14', kind, after.split(' '));
    expect(hostForMajor(host('db-1', kind, before.split(' ')), wanted.machine, 14, 18)).toEqual(wanted);
  },
);
