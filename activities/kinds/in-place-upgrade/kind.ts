import { isDeepStrictEqual } from 'node:util';
import { fields, flag, listOf, number, word, words } from '../../inventory/rules/rule.js';
import type { Grant } from '../../inventory/policy/grant.js';
import type { InPlaceTarget } from '../../../core/kinds/in-place-upgrade/activities.js';
import type { Requirements } from '../../inventory/policy/requirements.js';
import { planInPlaceUpgrade, inPlaceStage } from '../../../core/kinds/in-place-upgrade/plan.js';
import { inspectInPlace } from './checks.js';
import { createInPlaceActivities } from './activities.js';
import type { InPlaceLayout } from '../../../core/ports/in-place.js';
import type { KindActivities } from '../kind.js';
import type { InPlaceRunSpec } from '../../../core/kinds/in-place-upgrade/types.js';

export const plannedUpgrade =
  (requirements: Requirements = {}) =>
  ({ inPlace: document, layout }: InPlaceTarget, grant?: Grant): Requirements => ({
    ...requirements,
    unplanned: isDeepStrictEqual({ document, layout }, grant?.inPlace) ? undefined : 'these upgrade settings',
  });

export const inPlaceActivities = {
  plan: async (deps, spec, ctx) => planInPlaceUpgrade(await inspectInPlace(deps, spec, ctx)),
  async inspectStage({ deps, ctx, members }, { cluster, inPlace }) {
    const current = await members();
    // The growth stage checks the proxies for the members and the joining nodes together.
    const inspected = current.nodes.length < cluster.nodes.length ? { ...current, routing: [] } : cluster;
    const seen = await inspectInPlace(deps, { cluster: inspected, inPlace }, ctx);
    return inPlaceStage({
      ...seen,
      facts: { ...seen.facts, cluster },
      pause: { ...seen.pause, isSupported: deps.router(cluster).hold !== undefined },
    });
  },
  activities: createInPlaceActivities,
  document: {
    method: word,
    to: word,
    transferMode: word,
    jobs: number,
    cutover: words,
    approveFinalize: flag,
  },
  inputs: {
    layout: fields<InPlaceLayout>({ primary: word, mode: word, replicas: listOf(word), spare: word }),
  },
  permissions: { InPlaceUpgrade: ['hand-over-backups'] },
  policy: {
    installInPlace: plannedUpgrade(),
    tryInPlace: plannedUpgrade(),
    prepareInPlace: plannedUpgrade({ approval: 'cutover', open: 'since-approval' }),
    cutOverInPlace: plannedUpgrade({ approval: 'cutover', open: 'recently' }),
    reconcileInPlace: plannedUpgrade(),
    restoreRedundancy: plannedUpgrade(),
    refreshInPlace: plannedUpgrade(),
    finalizeInPlace: plannedUpgrade({ approval: 'finalize' }),
    discardInPlace: plannedUpgrade(),
  },
  grant: (spec, { inPlace }): Partial<Grant> => ({
    inPlace: inPlace && { document: spec.inPlace, layout: inPlace.layout },
  }),
} satisfies KindActivities<InPlaceRunSpec>;
