import { type ClusterSpec, documentOf, messageOf } from '../../../core/index.js';
import type { TrainActivities, TrainPorts } from '../../../core/ports/train.js';
import type { TrainDocuments } from '../../../core/train/state.js';
import { buildRunSpec } from '../../../core/train/upgrade.js';
import { unpack } from '../../../adapters/temporal/train-payload.js';
import { asJson, hasEntry } from '../definitions.js';
import type { ReadInventory } from '../directory.js';
import { unexpectedInput, unknownEntry } from '../rejections.js';
import { entry, listOf, type Rule, type Scope } from './rule.js';
import { kindOfTrain } from '../../../core/train/operation.js';
import { documentRule } from './documents.js';

/*
 * A release train runs for weeks and pins nothing. Each definition is compared with the current inventory when the
 * train uses it, so an outdated cluster does not prevent the train from pausing its runs or ending.
 */

async function admitRun(spec: TrainDocuments['spec'], cluster: unknown, scope: Scope): Promise<void> {
  await scope.admitCluster(cluster, 'pack', 'plan');
  const run = buildRunSpec(spec, cluster as ClusterSpec, false);
  const kind = kindOfTrain(spec);
  await documentRule(kind)(asJson(documentOf(run)), `spec.${kind.train.key}`, scope);
}

export async function admitTrain({ spec, packs }: TrainDocuments, scope: Scope): Promise<void> {
  await listOf(entry('metric check'))(spec.halt.metrics, 'spec.halt.metrics', scope);
  await listOf(entry('notification target'))(spec.notify, 'spec.notify', scope);
  for (const cluster of packs.flatMap(unpack)) await admitRun(spec, cluster, scope);
}

/** Checks the parts of an `actForTrain` input that its action uses. */
export const trainAction: Rule = (input, path, scope) => {
  const { action, spec, pack = '' } = input as Parameters<TrainActivities['actForTrain']>[0];
  switch (action.kind) {
    case 'plan':
    case 'start':
      return admitRun(
        spec,
        unpack(pack).find(({ name }) => name === action.cluster),
        scope,
      );
    case 'notify':
      return entry('notification target')(action.to, 'spec.notify', scope);
    // These actions only send a request to a run, which any client in the namespace can do.
    case 'hold':
    case 'release':
    case 'finalize':
    case 'reschedule':
      return undefined;
    default:
      action satisfies never;
      throw unexpectedInput(`${path}.action`, 'the action is unknown');
  }
};

/**
 * Reports a foreign metric check as unknown without querying it, which prevents the train from starting upgrades.
 * Rejecting `watchTrain` instead would also prevent it from processing a pause or an abort.
 */
export const withTrustedMetrics = (ports: TrainPorts, readInventory: ReadInventory): TrainPorts => ({
  ...ports,
  metric: async (check, signal) =>
    hasEntry((await readInventory()).entries, { kind: 'metric check', value: check })
      ? ports.metric(check, signal)
      : { verdict: 'unknown', observed: messageOf(unknownEntry('metric check', 'spec.halt.metrics')) },
});
