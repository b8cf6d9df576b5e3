import type { Code } from '../../../core/codes.js';
import {
  type ClusterSpec,
  type EffectContext,
  type Member,
  type MembershipFacet,
  messageOf,
  type NodeId,
  nodeSpec,
  otherServer,
  RollgateError,
} from '../../../core/index.js';
import { waitUntil } from '../../util/poll.js';
import { type AdapterDependencies, callAdapter } from './adapter.js';
import { requestChange } from './request-change.js';
import { launch, serviceUnknown } from './launch.js';
import type { Observe } from './observe.js';

/** How long a change may take to appear in the primary's member list. */
const changeMs = 30_000;

const permanentCodes: readonly Code[] = ['NOT_PRIMARY', 'EFFECT_OVERTAKEN'];

interface MemberList {
  readonly primary: NodeId;
  readonly members: readonly Member[];
}

/**
 * Each change is requested through the adapter and confirmed in the primary's member list. A joining node
 * must already have its service configured and an empty data directory.
 */
export function createMembership(deps: AdapterDependencies, observe: Observe): MembershipFacet {
  /**
   * Reads the member list from the primary.
   * @throws SYSTEM_UNREACHABLE
   */
  const readList = async (cluster: ClusterSpec, ctx: EffectContext): Promise<MemberList> => {
    const [primary, ...others] = (await observe(cluster, ctx)).groups.flatMap((g) => g.primaries);
    if (primary === undefined || others.length > 0)
      throw listUnavailable('the cluster does not have exactly one primary');
    const state = await callAdapter({ ...deps, cluster, ctx }, primary, 'observe', {});
    const { members, voters = [] } = state;
    if (state.role !== 'primary' || !members)
      throw listUnavailable(`${primary} did not report "members" or is no longer the primary`);
    return {
      primary,
      members: members.map((id) => ({
        id,
        node: cluster.nodes.find((n) => n.id === id)?.id,
        role: voters.includes(id) ? 'voter' : 'learner',
        // The adapter protocol does not report whether a member has ever started.
        started: true,
      })),
    };
  };

  /**
   * Repeats a request until the member list reflects it. The list is read before and after each request, so a
   * lost response is not a failure.
   */
  const change = async (
    cluster: ClusterSpec,
    node: NodeId,
    verb: 'add' | 'promote' | 'remove',
    isDone: (member: Member | undefined, listed: MemberList) => boolean,
    ctx: EffectContext,
  ): Promise<void> => {
    let reason = 'the member list does not show the change';
    const attempt = async (): Promise<boolean> => {
      try {
        const listed = await readList(cluster, ctx);
        const find = ({ members }: MemberList) => members.find((m) => m.node === node);
        if (isDone(find(listed), listed)) return true;
        const { id, address } = nodeSpec(cluster, node);
        const args = { member: id, at: address };
        await requestChange({ ...deps, cluster, ctx }, listed.primary, verb, args, changeMs);
        const after = await readList(cluster, ctx);
        return isDone(find(after), after);
      } catch (error) {
        ctx.signal.throwIfAborted();
        const isPermanent = !(error instanceof RollgateError) || permanentCodes.includes(error.code);
        if (isPermanent) throw error;
        reason = messageOf(error);
        return false;
      }
    };
    if (await waitUntil(attempt, { timeoutMs: changeMs, pollMs: 200 }, ctx)) return;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `membership change "${verb}" for ${node} could not be confirmed: ${reason}`,
      `${verb === 'add' ? `If "add" made ${node} a voter instead of a learner, the cluster may have no quorum until that node is running. ` : ''}Check the primary's server log, fix the cause, and retry. Completed membership changes are not repeated.`,
    );
  };

  return {
    members: async (cluster, ctx) => (await readList(cluster, ctx)).members,
    addLearner: (cluster, node, ctx) => change(cluster, node, 'add', (member) => member !== undefined, ctx),
    async startMember(cluster, node, ctx) {
      const { members } = await readList(cluster, ctx);
      if (!members.some((m) => m.node === node)) {
        throw new RollgateError(
          'SYSTEM_REFUSED',
          `${node} is not a cluster member`,
          'Add the node to the cluster before starting it.',
        );
      }
      const spec = nodeSpec(cluster, node);
      const launchSpec = launch(cluster, node);
      const status = await deps.host(spec).lifecycle.status(launchSpec, ctx);
      if (status.kind === 'unknown') throw serviceUnknown(node, status.reason);
      if (status.kind === 'stopped') await deps.host(spec).lifecycle.start(launchSpec, ctx);
    },
    promoteLearner: (cluster, node, ctx) =>
      change(cluster, node, 'promote', (member) => member?.role === 'voter', ctx),
    async removeMember(cluster, node, options, ctx) {
      // Reject the removal if the responding server is not the process that the host would stop.
      const foreign = (await observe(cluster, ctx)).obstacles.find(
        (o) => o.code === otherServer && o.node === node,
      );
      if (foreign) throw new RollgateError('IDENTITY_CHANGED', foreign.message, foreign.remedy);
      const isGone = (member: Member | undefined, { primary }: MemberList): boolean => {
        // NOT_PRIMARY makes the workflow observe the cluster again and select another step.
        if (primary === node) {
          throw new RollgateError(
            'NOT_PRIMARY',
            `cannot remove ${node} because it is the primary`,
            'Switch over to another node, then retry.',
          );
        }
        return member === undefined;
      };
      await change(cluster, node, 'remove', isGone, ctx);
      // The process may keep running without noticing its removal.
      await deps.host(nodeSpec(cluster, node)).lifecycle.stop(launch(cluster, node), options, ctx);
    },
  };
}

const listUnavailable = (reason: string): RollgateError =>
  new RollgateError(
    'SYSTEM_UNREACHABLE',
    `could not read the member list: ${reason}`,
    `Check that the primary is reachable and that the adapter's "observe" response includes "members".`,
  );
