import { z } from 'zod';
import type { GroupView, NodeId, Promotion, TransferSwitchover } from '../../../core/index.js';
import { messageOf, RollgateError, valueOf } from '../../../core/index.js';
import { whyLagExceeds, whyUnhealthy } from '../../../core/gates/checks.js';
import { describePrimaries, solePrimary } from '../../../core/gates/primary.js';
import { compareVersions } from '../../../core/plan/version-path.js';
import { poll } from '../../util/poll.js';
import { claimHosts } from '../claim-hosts.js';
import { isUnreachable } from '../failures.js';
import { call, type Vault, VaultError } from './client.js';
import { observe, positionUnit } from './observe.js';
import { unsealNodes } from './unseal.js';

/**
 * Has the active node step down, and waits for another node to become active in a later term. `sys/step-down` cannot
 * name a successor, so the request is sent only when every standby is an acceptable one.
 */
export async function stepDown(
  v: Vault,
  from: NodeId,
  options: Parameters<TransferSwitchover['transfer']>[2],
): Promise<Promotion> {
  // Vault steps down after it responds, and would queue a second request.
  let requestedInTerm: number | undefined;
  /** Returns the promotion, or the reason why it is pending. */
  const advance = async (): Promise<Promotion | string> => {
    const [group] = (await observe(v)).groups;
    if (group.nodes.some((n) => n.needsUnseal)) await unsealNodes(v);
    const node = solePrimary(group);
    if (node === undefined) return describePrimaries(group);
    if (group.epoch.kind === 'unknown') return group.epoch.reason;
    const epoch = group.epoch.value;
    if (node !== from)
      return epoch > options.epoch
        ? { group: group.id, node, epoch, at: new Date().toISOString() }
        : `${node} is active, but reports the previous term ${epoch}`;
    if (requestedInTerm === epoch) return `${from} is still active after the request`;
    if (requestedInTerm !== undefined)
      options.beforeRepeat?.(`${from} stepped down, but is active again because no standby took over`);
    const [objection] = group.nodes.flatMap(
      (n) => whyUnhealthy(n) ?? whyLagExceeds(n, 0, positionUnit) ?? [],
    );
    if (objection) return objection.observed;
    requireNoOlderStandby(group, from);
    await claimHosts(v.host, v.cluster, v.ctx);
    try {
      await call(v, from, 'sys/step-down', z.unknown(), { body: {}, timeoutMs: options.timeoutMs });
    } catch (error) {
      if (!isUnreachable(error)) throw error;
      // A request whose response was lost may still take effect.
      if (error instanceof VaultError && !error.hadNoEffect) requestedInTerm = epoch;
      return messageOf(error);
    }
    requestedInTerm = epoch;
    return `${from} is stepping down`;
  };
  const result = await poll(advance, (r) => typeof r !== 'string', options, v.ctx);
  if (typeof result !== 'string') return result;
  throw new RollgateError(
    'PROMOTION_UNVERIFIED',
    `the step-down of ${from} did not complete within ${options.timeoutMs} ms: ${result}`,
    'Check the nodes with `vault operator raft autopilot state`, then retry. A completed step-down is not repeated.',
  );
}

function requireNoOlderStandby({ nodes }: GroupView, from: NodeId): void {
  const newest =
    nodes
      .flatMap((n) => valueOf(n.version) ?? [])
      .sort(compareVersions)
      .at(-1) ?? '';
  const older = nodes.find((n) => n.id !== from && valueOf(n.version) !== newest);
  if (older)
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${from} cannot step down, because Vault might elect ${older.id}, which runs an older version than ${newest}`,
      `Abort the run, and upgrade all nodes to ${newest}.`,
    );
}
