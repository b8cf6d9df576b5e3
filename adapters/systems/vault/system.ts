import type { ClusterSpec, DataSystem, EffectContext, SystemDependencies } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import type { Vault } from './client.js';
import { launch } from './launch.js';
import { observe, positionUnit } from './observe.js';
import { planNotes, preflight } from './preflight.js';
import { createProbe } from './probe.js';
import { deleteTestSecrets, proveReplication, writeCanary } from './scratch.js';
import { VaultSettings } from './settings.js';
import { saveSnapshot } from './snapshot.js';
import { stepDown } from './step-down.js';
import { unsealNodes } from './unseal.js';
import { createSafety } from './safety.js';
import type { BuiltInSystem } from '../../../core/ports/data-system.js';

/**
 * Upstream supports a downgrade only by restoring a snapshot, even between patch releases
 * (https://developer.hashicorp.com/vault/docs/upgrade/rollback). A standby stores only what the active node writes,
 * so it can return to the version of that node.
 */
const versionRules: DataSystem['versionRules'] = {
  seriesDepth: 3,
  step: 'any-series',
  reversible: 'never',
  resyncsReplicas: true,
  // No version is out of reach.
  beyond: { code: 'VERSION_TOO_FAR', reason: '', remedy: '', source: '' },
  rows: [],
};

/** Vault with integrated storage needs no optional host port. See docs/systems/vault.md. */
export function createVaultSystem(deps: SystemDependencies): BuiltInSystem {
  const open = (cluster: ClusterSpec, ctx: EffectContext): Vault => ({
    ...deps,
    cluster,
    ctx,
    settings: VaultSettings.parse(cluster.settings),
  });
  return {
    name: 'vault',
    positionUnit,
    versionRules,
    offers: (cluster, ctx) =>
      Promise.resolve({
        versionRules,
        switchover: 'transfer',
        electsSuccessor: true,
        ...(open(cluster, ctx).settings.switchover !== 'step-down' && { upgradesStoppedLeader: true }),
        backup: 'unrestored',
        probe: true,
        attaches: true,
        unseals: true,
        noReplicaReads: true,
      }),
    safety: createSafety(open),
    observe: (cluster, ctx) => observe(open(cluster, ctx)),
    rehearse: (cluster, { versions }, ctx) => preflight(open(cluster, ctx), versions),
    dependents: async (cluster, targets, ctx) => ({
      obstacles: [],
      notes: await planNotes(open(cluster, ctx), targets),
    }),
    launch,
    startAsReplica: () => Promise.resolve(),
    attach: (cluster, _group, _started, ctx) => unsealNodes(open(cluster, ctx)),
    switchover: {
      kind: 'transfer',
      transfer: (cluster, from, options, ctx) => stepDown(open(cluster, ctx), from, options),
    },
    scratch: {
      async create(cluster, ctx) {
        await writeCanary(open(cluster, ctx), ctx.runId);
      },
      prove: (cluster, canary, ctx) => proveReplication(open(cluster, ctx), canary),
      drop: (cluster, ctx) => deleteTestSecrets(open(cluster, ctx)),
    },
    probe: createProbe(open),
    backup: {
      save: (cluster, path, ctx) => saveSnapshot(open(cluster, ctx), path),
      compare: unsupported('compare the data'),
    },
    settings: { read: unsupported('read the settings'), write: unsupported('change the settings') },
  };
}

const unsupported = (action: string) => (): Promise<never> =>
  Promise.reject(
    new RollgateError(
      'SYSTEM_REFUSED',
      `rollgate cannot ${action} of Vault nodes`,
      'Perform this task manually.',
    ),
  );
