import type { DataSystem, SystemDependencies } from '../../core/index.js';
import { RollgateError } from '../../core/index.js';
import { settingsOf } from './adapter.js';
import { createAttach, createKeepUpstream } from './attach.js';
import { createSave } from './backup.js';
import { createCompare } from './compare.js';
import { createDescriptions, offersOf } from './describe.js';
import { createGrowth } from './growth.js';
import { launch } from './launch.js';
import { createLeadership } from './leadership.js';
import { createMembership } from './membership.js';
import { type Look, observe } from './observe.js';
import type { KnownProcesses } from './obstacles.js';
import { createProbe } from './probe.js';
import { replicaReadObstacles } from './replica-reads.js';
import { createScratch } from './scratch.js';
import { rehearseSession } from './session.js';
import { createStorage } from './storage/facet.js';
import { createTransfer } from './transfer.js';
import { createVersionSwitch } from './version-switch.js';

/** A system that rollgate does not know: a program of the user's speaks for it, see docs/your-own-service.md. */
export function createProgramSystem(deps: SystemDependencies): DataSystem {
  const describe = createDescriptions(deps);
  const known: KnownProcesses = new Map();
  const look: Look = async (cluster, ctx, only) =>
    observe({ ...deps, known, cluster, ctx }, await describe(cluster, ctx), only);
  const membership = createMembership(deps, look);
  return {
    name: 'program',
    positionUnit: 'entries',
    versionRules: noRules,
    requiredPorts: (cluster) => (settingsOf(cluster).runs === 'node' ? ['exec'] : []),
    // All facets are here; which of them the adapter has is asked for when a plan is made.
    offers: async (cluster, ctx) => offersOf(await describe(cluster, ctx), settingsOf(cluster)),
    observe: (cluster, ctx) => look(cluster, ctx),
    launch,
    // It finds its primary by itself, or is attached once it answers.
    startAsReplica: () => Promise.resolve(),
    attach: createAttach(deps, describe, look),
    keepUpstream: createKeepUpstream(deps, describe, look),
    rehearse: async (cluster, { nodes }, ctx) => [
      ...(await rehearseSession({ ...deps, cluster, ctx }, describe, nodes[0])),
      // Not before the step for a single node, which may be the rollback of a version that serves no reads.
      ...(nodes.length > 1 ? await replicaReadObstacles({ ...deps, cluster, ctx }, nodes) : []),
    ],
    leadership: createLeadership(deps, describe),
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
  beyond: {
    code: 'VERSION_TOO_FAR',
    reason: "the adapter's version rules were not loaded",
    remedy: 'Run the plan again.',
    source: '',
  },
  rows: [],
};

const noSettings = (node: string, setting: string): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `cannot change ${setting} on ${node}: the adapter protocol does not support changing settings`,
    'Change the setting manually.',
  );
