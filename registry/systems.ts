import { type DataSystem, RollgateError } from '../core/index.js';
import type { SystemDependencies } from '../core/ports/data-system.js';
import { createEtcdSystem } from '../systems/etcd/system.js';
import { createPostgresSystem } from '../systems/postgres/system.js';
import { createProgramSystem } from '../systems/program/system.js';

type Systems = Readonly<Record<string, (deps: SystemDependencies) => DataSystem>>;

/** A new system is one new folder and one line here (and one in settings.ts). */
const systems: Systems = {
  postgres: createPostgresSystem,
  etcd: createEtcdSystem,
  program: createProgramSystem,
};

/**
 * @param added those of plugins
 * @throws SPEC_INVALID for a system that neither this release nor a plugin knows
 */
export function createSystems(deps: SystemDependencies, added: Systems = {}): (name: string) => DataSystem {
  const known = new Map(Object.entries({ ...added, ...systems }));
  const made = new Map<string, DataSystem>();
  return (name) => {
    const create = known.get(name);
    if (!create) {
      throw new RollgateError(
        'SPEC_INVALID',
        `unknown system "${name}" (available systems: ${[...known.keys()].join(', ')})`,
        'Correct spec.system in the cluster file. If a plugin provides the system, load it on every worker with --plugin.',
      );
    }
    const system = made.get(name) ?? create(deps);
    made.set(name, system);
    return system;
  };
}
