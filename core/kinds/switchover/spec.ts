import { z } from 'zod';
import { Name, NodeName } from '../../spec-values.js';
import { runFields } from '../../spec.js';
import { unknownNodes, nodeReferences, type RunDocument } from '../document.js';
import { whySelectionInvalid } from './selection.js';

export const SwitchoverSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document.'),
  to: NodeName.optional().describe(
    'The node to promote. If it is already the primary, there is nothing to do. Default: any replica that is in sync.',
  ),
  from: NodeName.optional().describe(
    'The node that must give up the primary role. If it is not the primary, there is nothing to do. Default: the current primary.',
  ),
  ...runFields,
});
export type SwitchoverSpec = z.infer<typeof SwitchoverSpec>;

export const switchoverDocument = {
  schema: SwitchoverSpec,
  description: 'Transfers the primary role to another node.',
  collection: 'switchovers',
  example: 'postgres/switchover.yaml',
  checkAgainst(document, cluster) {
    const { to = [], from = [] } = document;
    const unknown = unknownNodes(nodeReferences({ to, from }), cluster);
    const problem = whySelectionInvalid(cluster, document);
    return unknown.length > 0 || !problem ? unknown : [{ path: [], ...problem }];
  },
} as const satisfies RunDocument<SwitchoverSpec>;
