import type { DataSystem, SystemDependencies } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import { settingsOf } from './adapter.js';
import { createAttach, createKeepUpstream } from './attach.js';
import { createSave } from './backup.js';
import { createCompare } from './compare.js';
import { createDescriptions, offeredCapabilities } from './describe.js';
import { createGrowth } from './growth.js';
import { launch } from './launch.js';
import { createLeadership } from './leadership.js';
import { createMembership } from './membership.js';
import { type Observe, observe } from './observe.js';
import type { VerifiedPids } from './obstacles.js';
import { createProbe } from './probe.js';
import { replicaReadObstacles } from './replica-reads.js';
import { createScratch } from './scratch.js';
import { createSeeding } from './seed/facet.js';
import { checkSessionMode } from './session.js';
import { createStorage } from './storage/facet.js';
import { createTransfer } from './transfer.js';
import { createVersionSwitch } from './version-switch.js';
import { createSafety } from './safety.js';
import type { BuiltInSystem } from '../../../core/ports/data-system.js';

/** See docs/your-own-service.md. */
export function createProgramSystem(deps: SystemDependencies): BuiltInSystem {
  const describe = createDescriptions(deps);
  const verifiedPids: VerifiedPids = new Map();
  const observeCluster: Observe = async (cluster, ctx, only) =>
    observe({ ...deps, verifiedPids, cluster, ctx }, await describe(cluster, ctx), only);
  const membership = createMembership(deps, observeCluster);
  return {
    name: 'program',
    positionUnit: 'entries',
    versionRules: placeholderRules,
    requiredPorts: (cluster) => (settingsOf(cluster).runs === 'node' ? ['exec'] : []),
    // This object has every facet. `offers` tells the plan which ones the adapter supports.
    offers: async (cluster, ctx) => offeredCapabilities(await describe(cluster, ctx), settingsOf(cluster)),
    safety: createSafety(deps, describe),
    observe: (cluster, ctx) => observeCluster(cluster, ctx),
    launch,
    // A replica either finds its primary automatically or is attached after it starts.
    startAsReplica: () => Promise.resolve(),
    attach: createAttach(deps, describe, observeCluster),
    keepUpstream: createKeepUpstream(deps, describe, observeCluster),
    rehearse: async (cluster, { nodes }, ctx) => [
      ...(await checkSessionMode({ ...deps, cluster, ctx }, describe, nodes[0])),
      // Skip this preflight check before a single-node step, which may be the rollback of a version that
      // serves no reads.
      ...(nodes.length > 1
        ? await replicaReadObstacles({ ...deps, cluster, ctx }, await describe(cluster, ctx), nodes)
        : []),
    ],
    leadership: createLeadership(deps, describe),
    scratch: createScratch(deps, describe),
    settings: {
      read: (_cluster, node, setting) => Promise.reject(noSettings(node, setting)),
      write: (_cluster, node, setting) => Promise.reject(noSettings(node, setting)),
    },
    switchover: createTransfer(deps, observeCluster),
    probe: createProbe(deps, describe),
    versionSwitch: createVersionSwitch(deps, observeCluster),
    membership,
    growth: createGrowth({ ...deps, describe, membership, observe: observeCluster }),
    seeding: createSeeding(deps, describe),
    storage: createStorage(deps, describe),
    backup: { save: createSave(deps, observeCluster), compare: createCompare(deps, observeCluster) },
  };
}

/** A plan uses the adapter's rules from `offers` instead. */
const placeholderRules: DataSystem['versionRules'] = {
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
