import { fork } from 'node:child_process';
import type { ClusterSpec, NodeId, ReconcileResult } from '../../core/index.js';
import { inCheckout } from '../checkout.js';

/** The points of a Patroni switchover at which a test can crash the simulated worker. */
export const crashPoints = [
  'the maintenance mode has begun',
  'clients wait',
  'the old primary is guarded',
  'the old primary stops',
  'the old primary is fenced',
  'nobody has the lock',
  'a promotion is asked for',
  'the new primary takes writes, and clients wait still',
] as const;

export interface SwitchoverRequest {
  readonly cluster: ClusterSpec;
  readonly from: NodeId;
  readonly to: NodeId;
  /** The timeline on which `from` is the primary. */
  readonly epoch: number;
  /** Skips preparation, because an earlier attempt crashed after enabling maintenance mode. */
  readonly begun?: boolean;
  readonly dies?: (typeof crashPoints)[number];
}

/** Performs a switchover in a child process (`move.ts`). Returns `died` if it crashed as requested. */
export async function forkSwitchover(request: SwitchoverRequest): Promise<ReconcileResult | 'died'> {
  const child = fork(inCheckout('dist/lab/patroni/move.js'), [JSON.stringify(request)]);
  return new Promise((resolve, reject) => {
    child.once('message', (result) => resolve(result as ReconcileResult));
    child.once('exit', (code, signal) => {
      if (signal === 'SIGKILL' && request.dies !== undefined) resolve('died');
      else reject(new Error(`the switchover process exited: ${String(signal ?? code)}`));
    });
  });
}
