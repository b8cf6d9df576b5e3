import type { ClusterSpec, NodeSpec } from '../../../core/index.js';
import { Model } from '../../fakes/model.js';

/* In-memory model clusters for release train tests, and their serialization. */

/** Returns the smallest cluster that can be upgraded: a primary and one replica. */
export const smallModel = (version = '1.0'): Model => new Model(version, ['a', 'b']);

/**
 * Returns the model's cluster spec. Each node includes the cluster name, because hosts are looked up by node.
 */
export function documentOf(model: Model, name: string): ClusterSpec {
  const cluster = model.cluster(name);
  return { ...cluster, nodes: cluster.nodes.map((n) => ({ ...n, host: { kind: 'model', cluster: name } })) };
}

export const clusterNameOf = ({ host }: NodeSpec): string => String(host['cluster']);

/** Serializes the state that an upgrade changes, so that processes can share a model through a file. */
export const serializeModel = ({ nodes, epochs, settings, effects, scratch, dyingVersions }: Model): string =>
  JSON.stringify({
    nodes,
    epochs: [...epochs],
    settings: [...settings],
    effects,
    scratch,
    dyingVersions: [...dyingVersions],
  });

export function parseModel(text: string): Model {
  type Stored = Pick<Model, 'nodes' | 'effects' | 'scratch'> &
    Record<'epochs' | 'settings', [string, unknown][]> & { dyingVersions: string[] };
  const stored = JSON.parse(text) as Stored;
  return Object.assign(smallModel(), stored, {
    epochs: new Map(stored.epochs),
    settings: new Map(stored.settings),
    dyingVersions: new Set(stored.dyingVersions),
  });
}
