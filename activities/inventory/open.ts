import type { Logger } from 'pino';
import { RollgateError } from '../../core/index.js';
import type { Plugins } from '../../adapters/registry/plugins.js';
import { createSecretResolver } from '../../adapters/registry/secrets.js';
import { openDirectory, type ReadInventory } from './directory.js';
import { type KeyedSealer, loadSealer } from './sealer.js';

export interface Inventory {
  readonly read: ReadInventory;
  readonly sealer: KeyedSealer;
}

interface InventoryOptions {
  readonly clusters?: string;
  readonly inventoryKey?: string;
  readonly artifacts: string;
  readonly plugins: Plugins;
  readonly logger: Logger;
}

export async function openInventory(options: InventoryOptions): Promise<Inventory | undefined> {
  const { clusters, inventoryKey, artifacts, plugins, logger } = options;
  if (clusters !== undefined)
    return {
      read: await openDirectory(clusters, plugins, logger),
      sealer: await loadSealer(inventoryKey, artifacts, createSecretResolver()),
    };
  if (inventoryKey === undefined) return undefined;
  throw new RollgateError(
    'USAGE',
    'an inventory key was specified without an inventory',
    'Add --clusters DIR, or remove --inventory-key.',
  );
}
