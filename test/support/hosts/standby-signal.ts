import type { EffectContext, HostLookup, NodeSpec } from '../../../core/index.js';
import { readSignal } from '../../../adapters/systems/postgres/upgrade/switchover/guard.js';

/** Keeps the call signature that the release tests use, because those tests must not change. */
export const readSignalOf = (hostOf: HostLookup, node: NodeSpec, ctx: EffectContext) =>
  readSignal(hostOf(node), ctx);
