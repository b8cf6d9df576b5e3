import { userInfo } from 'node:os';
import { join } from 'node:path';
import type { NodeSpec } from '../../../core/index.js';
import type { StubHost } from './stub-host.js';

/** Returns a node on the stub host that is installed with apt and runs as the systemd service `unit`. */
export const installedNode = (stubHost: StubHost, dataDir: string, unit: string): NodeSpec => ({
  id: 'n-1',
  group: 'default',
  address: '127.0.0.1:1',
  host: {
    kind: 'installed',
    machine: stubHost.machine,
    dataDir: join(stubHost.directory, dataDir),
    user: userInfo().username,
    service: { kind: 'systemd', unit },
    package: { kind: 'apt', name: 'postgresql-17' },
  },
});
