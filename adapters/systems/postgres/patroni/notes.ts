import type { ClusterSpec } from '../../../../core/index.js';
import { settingsOf } from '../server/sessions.js';

export function patroniNotes(cluster: ClusterSpec): string[] {
  const { switchover, quickAcknowledgements } = settingsOf(cluster).patroni;
  const routes =
    'during a switchover, TCP quickack is enabled for a few seconds on the network routes of database hosts that also run etcd (settings.patroni.quickAcknowledgements)';
  return switchover === 'patroni'
    ? ['Patroni performs any switchover itself, so rollgate does not fence the old primary']
    : [
        'rollgate puts Patroni in maintenance mode during a switchover',
        ...(quickAcknowledgements ? [routes] : []),
      ];
}
