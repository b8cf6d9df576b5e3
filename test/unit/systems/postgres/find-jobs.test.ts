import { execFileSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { inCheckout } from '../../../../lab/checkout.js';
import { createStubHost } from '../../../support/machines/stub-host.js';

const script = inCheckout('adapters/systems/postgres/in-place/host/find-jobs.sh');

test('finds the jobs that name the old major version, even in a variable', () => {
  const stub = createStubHost();
  onTestFinished(() => stub.remove());
  stub.login('postgres', 100);
  stub.stand('crontab', 'echo 0 3 "* * *" /usr/lib/postgresql/14/bin/pg_dumpall');
  const outdated = [
    stub.write('jobs/a b', 'VERSION="14"\n[ -r /etc/postgresql/$VERSION/main/postgresql.conf ] || exit 0\n'),
    stub.write('jobs/postgresql-backup-14-main', 'run-backup\n'),
  ];
  stub.write('jobs/afternoon', '0 14 * * * postgres pg_dumpall\n');
  stub.write('jobs/comment', '# /var/lib/postgresql/14\npg_dumpall --jobs=140\n');
  stub.write('jobs/other', 'cleanup --days=14\n');
  stub.write(
    'systemd/system/postgresql@14-main.service.d/limits.conf',
    'PGDATA=/var/lib/postgresql/14/main\n',
  );
  const link = join(stub.directory, 'jobs/bin');
  symlinkSync('/usr/lib/postgresql/14/bin', link);
  symlinkSync('/usr/lib/postgresql/18/bin', join(stub.directory, 'jobs/new'));
  const places = ['jobs', 'systemd/system', 'absent'].map((place) => join(stub.directory, place));
  const env = { desk: stub.directory, PATH: `${stub.directory}/bin:${process.env['PATH'] ?? ''}` };
  const output = execFileSync('sh', [script, '14', ...places], { env, encoding: 'utf8' });
  expect(output.trimEnd().split('\n')).toEqual([...outdated, link, 'the crontab of postgres']);
});
