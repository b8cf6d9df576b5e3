import type { ClusterView, NodeId } from '../../core/view.js';
import { failStep } from '../engine/failure.js';
import type { Run } from '../engine/run.js';

export const restartPrimary = (_run: Run, node: NodeId, _view: ClusterView): Promise<void> =>
  failStep('STUCK', `cannot restart primary ${node} in place`, 'Restart the primary manually.');
