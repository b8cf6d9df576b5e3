import { userInfo } from 'node:os';
import { join } from 'node:path';
import type { NodeSpec } from '../../../core/index.js';
import type { Desk } from './desk.js';

/** A node on a desk that systemd runs as `unit` and apt installs. */
export const installedNode = (desk: Desk, dataDir: string, unit: string): NodeSpec => ({
  id: 'n-1',
  group: 'default',
  address: '127.0.0.1:1',
  host: {
    kind: 'installed',
    machine: desk.machine,
    dataDir: join(desk.directory, dataDir),
    user: userInfo().username,
    service: { kind: 'systemd', unit },
    package: { kind: 'apt', name: 'postgresql-17' },
  },
});
