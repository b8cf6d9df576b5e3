import { type ClusterSpec, type EffectContext, type Obstacle } from '../../core/index.js';
import type { FollowUp } from '../../core/ports/consumers.js';
import type { InPlaceFacet, InPlaceJob } from '../../core/ports/in-place.js';
import { Model } from './model.js';

/** A cluster that upgrades in place from 1.0 to 2.3. `a` is the primary, `b` is converted, and `c` is the spare. */
export class InPlaceModel extends Model {
  override clients = { at: 'a', wait: false };
  /** The progress that the hosts have recorded. */
  recorded: 'prepared' | 'opened' | undefined;
  outageMs = 10;
  isArchiving = true;
  openTasks: FollowUp[] = [];
  blockers: Obstacle[] = [];
  /** The node that a rollback makes the primary. */
  survivor = 'a';
  /** Runs while all nodes are stopped. */
  duringOutage: (ctx: EffectContext) => void | Promise<void> = () => undefined;
  duringVerification = this.duringOutage;
  override inPlace: InPlaceFacet = facetOf(this);
}

const upgraded = (cluster: ClusterSpec): ClusterSpec => ({
  ...cluster,
  nodes: cluster.nodes.map((n) => ({ ...n, host: { ...n.host, dataDir: '/data/2' } })),
});

function facetOf(model: InPlaceModel): InPlaceFacet {
  const startNew = (id: string) =>
    Object.assign(model.node(id), { running: true, version: '2.3', installed: '2.3', identity: 'model-2' });
  const step =
    (name: string, act: () => unknown = () => undefined) =>
    ({ cluster }: InPlaceJob) =>
      model.effect(
        cluster.nodes.some((n) => 'dataDir' in n.host) ? `${name} with the wrong cluster` : name,
        act,
      );
  return {
    upgraded: ({ cluster }) => upgraded(cluster),
    inspect: () =>
      Promise.resolve({
        from: '1.0',
        layout: { primary: model.primary?.id ?? 'a', mode: 'link', replicas: ['b'], spare: 'c' },
        unfinished: model.recorded,
        obstacles: model.blockers,
        notes: [],
      }),
    install: step('install'),
    trial: (job) => step('trial')(job).then(() => ({ outageMs: model.outageMs, notes: [] })),
    prepare: (job) => step('prepare', () => (model.recorded = 'prepared'))(job).then(() => []),
    async convert(job, ctx, limit = ctx.signal) {
      if (model.recorded === 'opened') return;
      await step('convert', () => model.nodes.map((n) => (n.running = false)))(job);
      await model.duringOutage({ ...ctx, signal: AbortSignal.any([ctx.signal, limit]) });
      await model.duringVerification(ctx);
    },
    open: step('open', () => {
      model.recorded = 'opened';
      ['a', 'b'].forEach(startNew);
    }),
    restoreRedundancy: step('redundancy'),
    refresh: (job) =>
      step('refresh')(job).then(() => [
        { what: 'Take a base backup', command: 'backup' },
        ...archivingTasks(model),
        ...model.openTasks,
      ]),
    verifyArchiving: () => Promise.resolve(archivingTasks(model)),
    remainingTasks: () => Promise.resolve(model.openTasks),
    finalize: (job) =>
      step('finalize', () => {
        model.recorded = undefined;
        startNew('c');
      })(job).then(() => [{ what: 'Logs remain in /data/1.kept', command: 'rm' }]),
    async rollBack(job) {
      if (model.recorded === 'opened') return { kind: 'opened' };
      const primary = model.survivor;
      await step('roll back', () => {
        for (const n of model.nodes)
          Object.assign(
            n,
            n.id === primary ? { role: 'primary', running: true } : { role: 'replica', upstream: primary },
          );
      })(job);
      return { kind: 'restored', primary };
    },
    discard: (job) =>
      step('discard', () => {
        model.recorded = undefined;
        for (const n of model.nodes) n.running = true;
      })(job).then(() => []),
  };
}

function archivingTasks({ isArchiving }: InPlaceModel) {
  return isArchiving ? [] : [{ code: 'ARCHIVING_FAILED', what: 'no archive', command: 'fix it' }];
}
