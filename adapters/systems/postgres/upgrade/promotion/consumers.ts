import { isAcknowledged } from '../../../../../core/risks.js';
import type { Consumer, ConsumersFacet } from '../../../../../core/ports/consumers.js';
import { waitUntil } from '../../../../util/poll.js';
import { repmgrConsumers, whyRepmgrIsBehind } from '../repmgr/checks.js';
import { locatePrimary } from '../../server/primary.js';
import { queryValues, yieldsRows } from '../../server/query.js';
import { findAbandonedSlots } from './abandoned-slots.js';
import { isManaged, settingsOf } from '../../server/sessions.js';
import { whyVirtualIpIsUnused } from '../virtual-ip.js';
import { type ArchiveDependencies, archiveGap, archiveSaved, findUnarchived } from './unarchived.js';
import { activeSlots, type Watch, watchArchiving, watchSubscriber } from '../../server/health.js';
import { archivingWorks } from '../../server/test-archiving.js';
import { debeziumAfterSwitchover } from '../../server/debezium-steps.js';

/*
 * Consumers depend on the primary and must follow it after a switchover. They are WAL archiving, logical
 * subscribers, the virtual IP and repmgr. A consumer whose loss the operator has acknowledged does not count
 * as stalled.
 */

/** Returns why the consumer has not made progress yet, or `undefined` once it has. */
type Check = () => Promise<string | undefined>;

const asCheck =
  (watch: Watch, accept: readonly string[], hint?: string): Check =>
  async () => {
    const problem = await watch();
    if (!problem || problem.risks?.every((risk) => isAcknowledged(risk, accept))) return undefined;
    return hint === undefined || problem.isPermanent ? problem.message : `${problem.message}. ${hint}`;
  };

export const createConsumers = ({ sessions, host }: ArchiveDependencies): ConsumersFacet => ({
  list: (cluster, primary) =>
    sessions.withClient(cluster, primary, async (client): Promise<Consumer[]> => {
      const slots = await queryValues<string>(client, activeSlots);
      const subscribers = slots.map((slot) => ({ kind: 'subscriber', slot }) as const);
      const consumers: Consumer[] = [...subscribers, ...(await repmgrConsumers(sessions, cluster, primary))];
      if (settingsOf(cluster).primaryAddress !== undefined && !isManaged(cluster))
        consumers.push({ kind: 'virtual-ip' });
      return (await yieldsRows(client, archivingWorks)) ? [{ kind: 'archive' }, ...consumers] : consumers;
    }),

  findAbandoned: async (cluster, { nodes, accept }) => [
    ...(isAcknowledged('logical-slots-lost', accept)
      ? await findAbandonedSlots(sessions, cluster, nodes)
      : []),
    ...(await findUnarchived(sessions, cluster, nodes)),
  ],

  async findStalled(cluster, consumers, { timeoutMs, accept }, ctx) {
    const primary = await locatePrimary(sessions, cluster);
    // First archive the segments that were saved from the previous primary. `gap` is the reason if that
    // fails.
    const gap = consumers.some(({ kind }) => kind === 'archive')
      ? await archiveSaved({ sessions, host }, cluster, ctx)
      : undefined;
    const stalled = new Map<Check, string>();
    const watch = async (consumer: Consumer): Promise<Check> => {
      switch (consumer.kind) {
        case 'archive':
          return asCheck(await watchArchiving(primary), accept);
        case 'subscriber':
          return asCheck(
            await watchSubscriber(primary, consumer.slot),
            accept,
            debeziumAfterSwitchover(primary),
          );
        case 'virtual-ip':
          return () => whyVirtualIpIsUnused(sessions, cluster, primary.node);
        case 'failover-manager':
          return () => whyRepmgrIsBehind(sessions, cluster, primary.node, consumer.daemons);
      }
    };
    for (const consumer of consumers) stalled.set(await watch(consumer), '');
    const allAdvanced = async (): Promise<boolean> => {
      for (const check of stalled.keys()) {
        const reason = await check();
        if (reason === undefined) stalled.delete(check);
        else stalled.set(check, reason);
      }
      return stalled.size === 0;
    };
    await waitUntil(allAdvanced, { timeoutMs, pollMs: 250 }, ctx);
    return [...stalled.values(), ...(gap === undefined || isAcknowledged(archiveGap, accept) ? [] : [gap])];
  },
});
