import type { ClusterSpec, NodeSpec } from '../../../core/index.js';
import { Model } from '../../fakes/model.js';

/** The smallest cluster that can be upgraded: a primary and its replica. */
export const smallModel = (version = '1.0'): Model => new Model(version, ['a', 'b']);

/** Hosts are looked up by node alone: so its nodes carry the name of their cluster. */
export function documentOf(model: Model, name: string): ClusterSpec {
  const cluster = model.cluster(name);
  return { ...cluster, nodes: cluster.nodes.map((n) => ({ ...n, host: { kind: 'model', cluster: name } })) };
}

export const clusterNameOf = ({ host }: NodeSpec): string => String(host['cluster']);

/** What an upgrade changes of a model, for processes that share it by a file. */
export const textOf = ({ nodes, epochs, settings, effects, scratch }: Model): string =>
  JSON.stringify({ nodes, epochs: [...epochs], settings: [...settings], effects, scratch });

export function modelOf(text: string): Model {
  type Kept = Pick<Model, 'nodes' | 'effects' | 'scratch'> &
    Record<'epochs' | 'settings', [string, unknown][]>;
  const kept = JSON.parse(text) as Kept;
  return Object.assign(smallModel(), kept, {
    epochs: new Map(kept.epochs),
    settings: new Map(kept.settings),
  });
}
