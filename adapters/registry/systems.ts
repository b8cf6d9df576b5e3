import { type DataSystem, RollgateError } from '../../core/index.js';
import type { BuiltInSystem, SystemDependencies } from '../../core/ports/data-system.js';
import { createEtcdSystem } from '../systems/etcd/system.js';
import { createPostgresSystem } from '../systems/postgres/system.js';
import { createProgramSystem } from '../systems/program/system.js';
import { createValkeySystem } from '../systems/valkey/system.js';
import { createVaultSystem } from '../systems/vault/system.js';

type Systems<S = DataSystem> = Readonly<Record<string, (deps: SystemDependencies) => S>>;

/** To add a system, register it here and its schema in settings.ts. */
export const builtInSystems: Systems<BuiltInSystem> = {
  postgres: createPostgresSystem,
  etcd: createEtcdSystem,
  program: createProgramSystem,
  valkey: (deps) => createValkeySystem('valkey', deps),
  redis: (deps) => createValkeySystem('redis', deps),
  vault: createVaultSystem,
};

/**
 * Returns a lookup from `spec.system` in a cluster file to the implementation, which is created on first use
 * and cached. The lookup throws SPEC_INVALID for an unknown system.
 */
export function createSystems(deps: SystemDependencies, plugins: Systems = {}): (name: string) => DataSystem {
  const factories = new Map(Object.entries({ ...builtInSystems, ...plugins }));
  const instances = new Map<string, DataSystem>();
  return (name) => {
    const create = factories.get(name);
    if (!create) {
      throw new RollgateError(
        'SPEC_INVALID',
        `unknown system "${name}" (available systems: ${[...factories.keys()].join(', ')})`,
        'Correct spec.system in the cluster file. If a plugin provides the system, load it on every worker with --plugin.',
      );
    }
    const system = instances.get(name) ?? create(deps);
    instances.set(name, system);
    return system;
  };
}
