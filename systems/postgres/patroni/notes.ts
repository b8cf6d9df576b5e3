import type { ClusterSpec } from '../../../core/index.js';
import { settingsOf } from '../server/sessions.js';

/** Side effects of a switchover under Patroni, for whoever approves the plan. */
export function patroniNotes(cluster: ClusterSpec): string[] {
  const { switchover, quickAcknowledgements } = settingsOf(cluster).patroni;
  const routes =
    'if the primary moves, machines that have etcd beside a node get quickack on their network routes for some seconds (settings.patroni.quickAcknowledgements)';
  return switchover === 'patroni'
    ? ["if the primary moves, it is by Patroni's own switchover, without a fence"]
    : [
        'if the primary moves, Patroni is in maintenance mode for that moment',
        ...(quickAcknowledgements ? [routes] : []),
      ];
}
