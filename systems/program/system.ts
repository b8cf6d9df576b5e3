import type { ClusterSpec, DataSystem, EffectContext, SystemDependencies } from '../../core/index.js';
import { RollgateError } from '../../core/index.js';
import { settingsOf } from './adapter.js';
import { createSave } from './backup.js';
import { createCompare } from './compare.js';
import { createDescriptions, offersOf } from './describe.js';
import { createGrowth } from './growth.js';
import { launch } from './launch.js';
import { createMembership } from './membership.js';
import { type KnownProcesses, observe } from './observe.js';
import { createProbe } from './probe.js';
import { createScratch } from './scratch.js';
import { createStorage } from './storage/facet.js';
import { createTransfer } from './transfer.js';
import { createVersionSwitch } from './version-switch.js';

/** A system that rollgate does not know: a program of the user's speaks for it, see docs/your-own-service.md. */
export function createProgramSystem(deps: SystemDependencies): DataSystem {
  const describe = createDescriptions(deps);
  const known: KnownProcesses = new Map();
  const look = async (cluster: ClusterSpec, ctx: EffectContext) =>
    observe({ ...deps, known }, cluster, await describe(cluster, ctx), ctx);
  const membership = createMembership(deps, look);
  return {
    name: 'program',
    positionUnit: 'entries',
    versionRules: noRules,
    // All facets are here; which of them the adapter has is asked for when a plan is made.
    offers: async (cluster, ctx) => offersOf(await describe(cluster, ctx), settingsOf(cluster)),
    observe: look,
    launch,
    // It finds its primary by itself.
    startAsReplica: () => Promise.resolve(),
    scratch: createScratch(deps, describe),
    settings: {
      read: (_cluster, node, setting) => Promise.reject(noSettings(node, setting)),
      write: (_cluster, node, setting) => Promise.reject(noSettings(node, setting)),
    },
    switchover: createTransfer(deps, look),
    probe: createProbe(deps, describe),
    versionSwitch: createVersionSwitch(deps, look),
    membership,
    growth: createGrowth({ ...deps, describe, membership, observe: look }),
    storage: createStorage(deps, describe),
    backup: { save: createSave(deps, look), compare: createCompare(deps, look) },
  };
}

const noRules: DataSystem['versionRules'] = {
  seriesDepth: 1,
  step: 'same-series',
  beyond: { code: 'VERSION_TOO_FAR', reason: 'the adapter was not asked', remedy: 'Plan again.', source: '' },
  rows: [],
};

const noSettings = (node: string, setting: string): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `${setting} of ${node} cannot be changed: adapters have no verb for settings`,
    'Change it by hand.',
  );
