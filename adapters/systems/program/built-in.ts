import type { ClusterSpec, NodeId } from '../../../core/index.js';
import type { AdapterResponse, Arguments, Verb } from './protocol.js';

export interface BuiltInRequest {
  readonly cluster: ClusterSpec;
  readonly node: NodeId;
  /** The operation must enforce this timeout itself, because there is no process to kill. */
  readonly withinMs: number;
  readonly signal: AbortSignal;
}

/**
 * Adapter operations that a built-in system implements in the worker process. An operation throws
 * SYSTEM_REFUSED if it had no effect, and SYSTEM_UNREACHABLE if its outcome is unknown.
 */
export type BuiltInAdapter = {
  readonly [V in Verb]?: (request: BuiltInRequest, args: Arguments[V]) => Promise<AdapterResponse<V>>;
};

export function invokeBuiltIn<V extends Verb>(
  adapter: BuiltInAdapter,
  verb: V,
  request: BuiltInRequest,
  args: Arguments[V],
): Promise<AdapterResponse<V>> {
  const operation = adapter[verb];
  if (!operation) throw new RangeError(`the built-in adapter does not implement "${verb}"`);
  return operation(request, args);
}
