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
} from '../../core/index.js';
import { waitUntil } from '../../util/poll.js';
import { type AdapterDependencies, callAdapter } from './adapter.js';
import { askForChange } from './ask-for-change.js';
import { launch, serviceUnknown } from './launch.js';
import type { Look } from './observe.js';

/** How long a change may take until the primary shows it, ms. */
const changeMs = 30_000;

/** What asking again does not change. */
const final: readonly string[] = ['NOT_PRIMARY', 'EFFECT_OVERTAKEN'];

interface Listed {
  readonly primary: NodeId;
  readonly members: readonly Member[];
}

/**
 * The adapter asks for a change, and what has come of it is read from the list of the primary. Nodes are started and stopped
 * by their own services: one that is to join has to be ready, with an empty data directory.
 */
export function createMembership(deps: AdapterDependencies, observe: Look): MembershipFacet {
  /** @throws SYSTEM_UNREACHABLE */
  const list = async (cluster: ClusterSpec, ctx: EffectContext): Promise<Listed> => {
    const [primary, ...others] = (await observe(cluster, ctx)).groups.flatMap((g) => g.primaries);
    if (primary === undefined || others.length > 0)
      throw notListed('the cluster does not have exactly one primary');
    const said = await callAdapter({ ...deps, cluster, ctx }, primary, 'observe', {});
    const { members, voters = [] } = said;
    if (said.role !== 'primary' || !members)
      throw notListed(`${primary} did not report "members" or is no longer the primary`);
    return {
      primary,
      members: members.map((id) => ({
        id,
        node: cluster.nodes.find((n) => n.id === id)?.id,
        role: voters.includes(id) ? 'voter' : 'learner',
        started: true,
      })),
    };
  };

  /** Ask until the list shows it. A lost answer is no failure: the list is read before every request, and after it. */
  const change = async (
    cluster: ClusterSpec,
    node: NodeId,
    verb: 'add' | 'promote' | 'remove',
    isDone: (member: Member | undefined, listed: Listed) => boolean,
    ctx: EffectContext,
  ): Promise<void> => {
    let seen = 'the member list does not show the change';
    const attempt = async (): Promise<boolean> => {
      try {
        const listed = await list(cluster, ctx);
        const find = ({ members }: Listed) => members.find((m) => m.node === node);
        if (isDone(find(listed), listed)) return true;
        const { id, address } = nodeSpec(cluster, node);
        const change = { member: id, at: address };
        await askForChange({ ...deps, cluster, ctx }, listed.primary, verb, change, changeMs);
        const after = await list(cluster, ctx);
        return isDone(find(after), after);
      } catch (error) {
        ctx.signal.throwIfAborted();
        const isFinal = !(error instanceof RollgateError) || final.includes(error.code);
        if (isFinal) throw error;
        seen = messageOf(error);
        return false;
      }
    };
    if (await waitUntil(attempt, { timeoutMs: changeMs, pollMs: 200 }, ctx)) return;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `membership change "${verb}" for ${node} could not be confirmed: ${seen}`,
      `${verb === 'add' ? `If "add" made ${node} a voter instead of a learner, the cluster may have no quorum until that node is running. ` : ''}Check the primary's server log, fix the cause, and retry. Completed membership changes are not repeated.`,
    );
  };

  return {
    members: async (cluster, ctx) => (await list(cluster, ctx)).members,
    addLearner: (cluster, node, ctx) => change(cluster, node, 'add', (member) => member !== undefined, ctx),
    async startMember(cluster, node, ctx) {
      const { members } = await list(cluster, ctx);
      if (!members.some((m) => m.node === node)) {
        throw new RollgateError(
          'SYSTEM_REFUSED',
          `${node} is not a cluster member`,
          'Add the node to the cluster before starting it.',
        );
      }
      const spec = nodeSpec(cluster, node);
      const how = launch(cluster, node);
      const status = await deps.host(spec).lifecycle.status(how, ctx);
      if (status.kind === 'unknown') throw serviceUnknown(node, status.reason);
      if (status.kind === 'stopped') await deps.host(spec).lifecycle.start(how, ctx);
    },
    promoteLearner: (cluster, node, ctx) =>
      change(cluster, node, 'promote', (member) => member?.role === 'voter', ctx),
    async removeMember(cluster, node, options, ctx) {
      const foreign = (await observe(cluster, ctx)).obstacles.find(
        (o) => o.code === otherServer && o.node === node,
      );
      if (foreign) throw new RollgateError('IDENTITY_CHANGED', foreign.message, foreign.remedy);
      const isGone = (member: Member | undefined, { primary }: Listed): boolean => {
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
      // It may go on without knowing that it has been removed.
      const spec = nodeSpec(cluster, node);
      await deps.host(spec).lifecycle.stop(launch(cluster, node), options, ctx);
    },
  };
}

const notListed = (seen: string): RollgateError =>
  new RollgateError(
    'SYSTEM_UNREACHABLE',
    `could not read the member list: ${seen}`,
    `Check that the primary is reachable and that the adapter's "observe" response includes "members".`,
  );
