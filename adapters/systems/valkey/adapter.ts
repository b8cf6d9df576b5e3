import type { ClusterSpec } from '../../../core/index.js';
import type { Description } from '../program/describe.js';
import { protocolVersion, responses } from '../program/protocol.js';
import type { Product } from './context.js';
import { ValkeySettings } from './settings.js';

/* Presents Valkey and Redis as an in-process adapter, so that they can use the code in adapters/systems/program. */

export const describe = (product: Product): Description =>
  responses.describe.parse({
    protocol: protocolVersion,
    system: product,
    verbs: ['observe', 'write', 'read', 'erase'],
    acknowledges: 'primary',
    lagUnit: 'bytes',
    atomicWrites: true,
  });

export const asProgram = (product: Product, cluster: ClusterSpec): ClusterSpec => ({
  ...cluster,
  settings: {
    adapter: [product],
    process: `${product}-server`,
    answerWithin: `${ValkeySettings.parse(cluster.settings).requestTimeout}ms`,
    parameters: cluster.settings,
  },
});
