import { z, type ZodType } from 'zod';
import { PgbouncerSettings } from '../routers/pgbouncer/settings.js';
import { InstalledHostSettings } from '../hosts/installed/settings.js';
import { KubernetesHostSettings } from '../hosts/kubernetes/settings.js';
import { LocalHostSettings } from '../hosts/local/settings.js';
import { CommandRoutingSettings } from '../routers/command/settings.js';
import { HaproxySettings } from '../routers/haproxy/settings.js';
import { EtcdSettings } from '../systems/etcd/settings.js';
import { PostgresSettings } from '../systems/postgres/settings.js';
import { ProgramSettings } from '../systems/program/settings.js';
import { ValkeySettings } from '../systems/valkey/settings.js';
import { VaultSettings } from '../systems/vault/settings.js';

/*
 * This module loads no implementation or database driver, so that the client can validate cluster files
 * quickly.
 */

export const systemSettings = {
  postgres: PostgresSettings,
  etcd: EtcdSettings,
  program: ProgramSettings,
  valkey: ValkeySettings,
  redis: ValkeySettings,
  vault: VaultSettings,
} as const satisfies Readonly<Record<string, ZodType>>;

export type SystemName = keyof typeof systemSettings;

type Settings = Readonly<Record<string, ZodType<{ kind: string }>>>;

export const hostSettings = {
  local: LocalHostSettings,
  installed: InstalledHostSettings,
  kubernetes: KubernetesHostSettings,
} as const satisfies Settings;

export const routingSettings = {
  none: z.strictObject({
    kind: z
      .literal('none')
      .describe('Do not manage client routing. Clients are responsible for finding an available node.'),
  }),
  haproxy: HaproxySettings,
  pgbouncer: PgbouncerSettings,
  command: CommandRoutingSettings,
} as const satisfies Settings;
