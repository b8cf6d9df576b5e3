import { type ClusterSpec, known, type NodeSpec, type Observed, unknown } from '../../../core/index.js';
import { connectedTo, leadsTo, parseConninfo, targetsOf } from '../server/conninfo.js';
import { type Answer, type NodeFacts, replicationOf } from './facts.js';
import { isVirtualIp } from './virtual-ip.js';

/** The node from which a replica streams; `undefined`: it does not. */
export function upstreamOf(
  cluster: ClusterSpec,
  replica: NodeSpec,
  facts: NodeFacts,
  answers: readonly Answer[],
): Observed<string | undefined> {
  if (!facts.inRecovery) return known(undefined);
  if (facts.receiverStatus === null) return known(undefined);
  if (facts.receiverStatus !== 'streaming') return unknown(`the WAL receiver is ${facts.receiverStatus}`);
  const seen = { host: facts.senderHost ?? '', port: String(facts.senderPort) };
  const sender = connectedTo(seen, facts.start?.conninfo ?? '');
  if (isVirtualIp(cluster, sender)) {
    const [upstream, second] = answers.filter((a) => a.facts && replicationOf(a.facts, replica.id));
    return upstream && !second
      ? known(upstream.spec.id)
      : unknown('it streams through settings.primaryAddress, and no single node has its WAL sender');
  }
  const found = cluster.nodes.find((n) => leadsTo(sender, replica, n));
  return found
    ? known(found.id)
    : unknown(
        `it follows ${facts.senderHost ?? '?'}:${facts.senderPort ?? '?'}, which is the address of no node in the cluster file: write it there as primary_conninfo has it, or as settings.primaryAddress if it is a virtual IP`,
      );
}

/** The node that a replica tries to follow first; `undefined`: none of this cluster. */
export function firstUpstream(cluster: ClusterSpec, replica: NodeSpec, conninfo: string): string | undefined {
  const [target] = targetsOf(parseConninfo(conninfo));
  return target && cluster.nodes.find((n) => leadsTo(target, replica, n))?.id;
}
