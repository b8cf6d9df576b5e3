import type { Member } from '../clone/members.js';
import { formatAddress, namesNodeAddresses, parseConninfo, targetsOf } from '../server/conninfo.js';
import { usesVirtualIp } from '../upgrade/virtual-ip.js';

/**
 * Returns the address under which a replica reaches its upstream, if the cluster file has a different one. A rebuild
 * keeps that address, because a password file or a certificate may match no other.
 */
export function upstreamAlias({ cluster, node, settings }: Member): string | undefined {
  const conninfo = settings['primary_conninfo'] ?? '';
  const [target, second] = targetsOf(parseConninfo(conninfo));
  const isPlain = target?.hostaddr === '' && target.host !== '' && second === undefined;
  return isPlain && !namesNodeAddresses(cluster, node, conninfo) && !usesVirtualIp(cluster, conninfo)
    ? formatAddress(target.host, target.port || 5432)
    : undefined;
}
