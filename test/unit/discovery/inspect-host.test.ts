import { expect, onTestFinished, test } from 'vitest';
import { inspectHost } from '../../../adapters/discovery/inspect-host.js';
import { createStubHost } from '../../support/machines/stub-host.js';

test.runIf(process.platform === 'linux')(
  'keeps the host settings if the check for proxies fails',
  async () => {
    const stub = createStubHost();
    onTestFinished(() => stub.remove());
    stub.login('root', 0);
    // End the script that searches for proxies.
    stub.stand('grep', 'case $2 in pgbouncer*) kill $PPID ;; *) exec /bin/grep "$@" ;; esac');
    stub.stand('dpkg', 'echo "db-server: /usr/bin/db"');
    for (const name of ['dpkg-query', 'apt-cache', 'systemctl']) stub.stand(name);
    const server = { program: 'db', pid: process.pid, dataDir: stub.directory, file: 'lock' };
    const { host, decide } = await inspectHost(
      stub.machine,
      { id: 'n1', address: 'db-1:5432', process: server, decide: [], to: undefined },
      { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'test' },
    );
    expect(host.package).toEqual({ kind: 'apt', name: 'db-server' });
    expect(decide.at(-1)).toContain('proxies');
  },
);
