import { inventoryKeyOf, workerName } from '../adapters/temporal/worker-identity.js';

/** Checks that either no worker on a task queue has an inventory, or all have one with the same key. */
export function checkInventory(workers: readonly { readonly identity: string }[]): {
  ok: boolean;
  observed: string;
  remedy?: string;
} {
  const keys = [...new Set(workers.map(({ identity }) => inventoryKeyOf(identity)))];
  const namesWith = (key: string | undefined): string =>
    workers
      .flatMap(({ identity }) => (inventoryKeyOf(identity) === key ? workerName(identity) : []))
      .join(', ');
  if (keys.every((key) => key === undefined))
    return {
      ok: true,
      observed:
        'none, so anyone who can start a workflow in this namespace chooses the hosts, commands and secrets that the workers use',
      remedy: 'To restrict the workers to reviewed cluster files, start them with --clusters DIR.',
    };
  if (keys.includes(undefined))
    return {
      ok: false,
      observed: `some workers have no inventory and accept any host, command and secret reference: ${namesWith(undefined)}`,
      remedy: 'Restart these workers with --clusters DIR. A stopped worker remains listed for 90 seconds.',
    };
  if (keys.length > 1)
    return {
      ok: false,
      observed: `the workers have different inventory keys and cannot continue each other's runs: ${keys.map((key) => `${key ?? ''} (${namesWith(key)})`).join(', ')}`,
      remedy:
        'Restart all workers with the same --inventory-key. A stopped worker remains listed for 90 seconds.',
    };
  return { ok: true, observed: `all workers have an inventory (key ${keys.join()})` };
}
