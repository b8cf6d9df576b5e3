import { type DataSystem, type ErrorCode, RollgateError } from '../../core/index.js';
import { findDetached } from '../../adapters/systems/program/attach.js';
import type { Model, ModelNode } from './model.js';

/* Simulates leadership transfer, replica attachment and leadership handover for a `Model`. */

/** Configures a system whose replicas do not discover their primary automatically. */
export interface ModelAttaching {
  readonly startsAs: 'replica' | 'primary';
  refuses: (node: ModelNode) => boolean;
}

/** The state of a system whose nodes also lead groups other than their own. */
export interface ModelLeading {
  /** The number of groups that each node leads. */
  readonly leads: Map<string, number>;
  /** The nodes that are not allowed to lead any group. */
  readonly barred: Set<string>;
  /** The nodes whose groups no other node takes over. */
  readonly clinging: Set<string>;
}

export const newLeading = (ids: readonly string[]): ModelLeading => ({
  leads: new Map(ids.map((id) => [id, 2])),
  barred: new Set(),
  clinging: new Set(),
});

export const isDetached = (model: Model, node: ModelNode): boolean =>
  model.attaching !== undefined &&
  node.role === 'replica' &&
  !model.around(node.id).some((n) => n.id === node.upstream && n.role === 'primary');

/** Detaches a restarted replica, if the system requires explicit attachment. */
export function forgetPrimary({ attaching }: Model, node: ModelNode): void {
  if (attaching && node.role === 'replica') [node.role, node.upstream] = [attaching.startsAs, undefined];
}

function refuse(code: ErrorCode, message: string): never {
  throw new RollgateError(code, message, 'Look again.');
}

/**
 * Returns a switchover facet that transfers leadership in one operation. If the system requires explicit
 * attachment, only the old primary replicates from the new one afterward.
 */
export const modelTransferFacet = (model: Model): NonNullable<DataSystem['switchover']> => ({
  kind: 'transfer',
  transfer: async (_cluster, from, { candidates, group, epoch }) => {
    const promotion = (node: string) => ({
      group,
      node,
      epoch: model.epochIn(group),
      at: new Date().toISOString(),
    });
    const leader = (): string | undefined => model.primaryAround(from)?.id;
    const leads = leader();
    // This call is a retry after a lost reply, and the transfer has already happened.
    if (leads !== undefined && candidates.includes(leads) && model.epochIn(group) > epoch)
      return promotion(leads);
    const chooseCandidate = (): string => {
      if (leader() !== from) refuse('PRIMARY_MOVED', `${leader() ?? 'nobody'} leads, not ${from}`);
      const isReady = (n: ModelNode): boolean =>
        n.running && n.frozen === undefined && n.lag === 0 && !isDetached(model, n);
      return (
        candidates.find((id) => isReady(model.node(id))) ??
        refuse('CANDIDATE_BEHIND', 'no candidate has every entry')
      );
    };
    if (leads === from && model.levels?.transferFailure) throw model.levels.transferFailure;
    const to = chooseCandidate();
    await model.effect(`transfer ${from} ${to}`, () => {
      if (chooseCandidate() !== to) refuse('CANDIDATE_BEHIND', `${to} has not every entry`);
      model.node(to).log = model.node(from).log;
      model.nextEpoch(group);
      for (const n of model.around(from)) {
        n.role = n.id === to ? 'primary' : 'replica';
        if (!model.attaching || [from, to].includes(n.id)) n.upstream = n.id === to ? undefined : to;
      }
    });
    return promotion(to);
  },
});

export function roleFacets(model: Model): Pick<DataSystem, 'attach' | 'leadership'> {
  const { attaching, leading } = model;
  const isReachable = (id: string): boolean => model.node(id).running && !model.node(id).silent;
  return {
    ...(attaching && {
      async attach(cluster, group, started) {
        const seen = model.view(cluster).groups.find((g) => g.id === group);
        const { primary = '', nodes = [] } = (seen && findDetached(seen, started)) ?? {};
        for (const id of nodes) {
          await model.effect(`attach ${id} ${primary}`, () => {
            if (attaching.refuses(model.node(id)))
              refuse('SYSTEM_REFUSED', `${id} does not follow ${primary}`);
            if (!isReachable(id) || model.node(primary).role !== 'primary')
              refuse('SYSTEM_UNREACHABLE', `${id} does not reach ${primary}`);
            Object.assign(model.node(id), { role: 'replica', upstream: primary });
          });
        }
        return nodes.map((node) => ({ node, text: `was told to follow ${primary}` }));
      },
    }),
    ...(leading && {
      leadership: {
        async handOver(_cluster, node) {
          if (!isReachable(node)) return;
          if (!leading.barred.has(node) || leading.leads.get(node) !== 0) {
            await model.effect(`hand-over ${node}`, () => {
              leading.barred.add(node);
              if (!leading.clinging.has(node)) leading.leads.set(node, 0);
            });
          }
          if (leading.leads.get(node) !== 0) refuse('GATE_HELD', `${node} has not handed over all groups`);
        },
        async allow(_cluster, node) {
          if (!leading.barred.has(node)) return;
          await model.effect(`allow ${node}`, () => {
            leading.barred.delete(node);
            leading.leads.set(node, 2);
          });
        },
      },
    }),
  };
}
