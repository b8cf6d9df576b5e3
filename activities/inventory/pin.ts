import { type PipelinePlan, type Plan, RollgateError } from '../../core/index.js';
import { absentNodeEntry, artifactEntry, type Definitions, hasEntry } from './definitions.js';
import { unexpectedInput } from './rejections.js';
import { fingerprintOf, type KeyedSealer } from './sealer.js';

/*
 * A pin lets any worker with the same key accept a run's definitions after the files have changed. It is
 * valid for only that run.
 */

const purposeOf = (firstRunId: string): string => `pin/${firstRunId}`;

export const nothingPinned: Definitions = { clusters: [], entries: [] };

/** Extends a run's pin with the definitions that a plan used and the artifacts that it found on the hosts. */
export function sealPin(
  sealer: KeyedSealer,
  firstRunId: string,
  pinned: Definitions,
  used: Definitions,
  {
    artifacts = {},
    inPlace,
    absentNodes = [],
  }: Pick<Plan, 'artifacts' | 'inPlace'> & Pick<PipelinePlan, 'absentNodes'>,
): string {
  const found = Object.entries(artifacts).map(([version, artifact]) =>
    artifactEntry(used.clusters[0]?.name ?? '', version, artifact),
  );
  return sealer.seal(purposeOf(firstRunId), {
    // After an in-place upgrade, the run uses the definition that the worker derived from the trusted one.
    clusters: [...new Set([...pinned.clusters, ...used.clusters]), ...(inPlace ? [inPlace.upgraded] : [])],
    entries: [
      ...pinned.entries,
      ...used.entries,
      ...absentNodes.map(({ cluster, node }) => absentNodeEntry(cluster, node)),
      ...found.filter((entry) => !hasEntry(pinned.entries, entry)),
    ],
  } satisfies Definitions);
}

export function openPin(sealer: KeyedSealer, firstRunId: string, pin: unknown): Definitions {
  const pinned = sealer.unseal(purposeOf(firstRunId), pin);
  if (pinned !== undefined) return pinned as Definitions;
  const fingerprint = fingerprintOf(pin);
  if (fingerprint === undefined || fingerprint === sealer.fingerprint)
    throw unexpectedInput('pin', 'the value was modified or belongs to another run');
  throw new RollgateError(
    'INVENTORY_KEY_MISMATCH',
    `the run was planned by a worker with inventory key ${fingerprint}, but this worker has key ${sealer.fingerprint}`,
    `Restart all workers with --inventory-key set to the key ${fingerprint}, then retry the step. "rollgate doctor" shows which worker has that key.`,
  );
}
