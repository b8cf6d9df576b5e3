import type { EffectContext, Obstacle } from '../../../core/index.js';
import { loadScript } from '../../shell/load-script.js';
import { createScripts } from '../../shell/scripts.js';
import type { HostConnection } from '../../shell/settings.js';
import { ConnectionLost } from '../../shell/shell.js';
import type { InstalledNode } from './node.js';
import { taggedValues } from '../../shell/output.js';
import { hostPart } from '../../util/address.js';

const listAddresses = loadScript(import.meta.url, './list-addresses.sh');

interface FloatingAddress {
  readonly floating: string;
  /** A permanent address of the same host, preferably on the same interface. */
  readonly permanent: string | undefined;
}

/**
 * Returns the virtual IP behind `address` or the SSH destination, or undefined if there is none.
 *
 * The kernel does not mark an address as floating. An address counts as floating if the configuration of
 * keepalived or vip-manager names it, or if it is a secondary address that the network configuration omits.
 */
async function findFloatingAddress(
  run: InstalledNode['asLogin'],
  address: string,
): Promise<FloatingAddress | undefined> {
  const host = hostPart(address).replace(/^\[|\]$/g, '');
  const output = (await run(listAddresses, [host])).stdout.toString();
  const lines = output.split('\n');
  // The kinds are `used` (what `address` resolves to or SSH connected to), `virtual` (in the keepalived or
  // vip-manager configuration) and `static` (in the network configuration).
  const isListed = (kind: string, ip: string): boolean =>
    lines.some((line) => line.startsWith(`${kind} `) && line.split(/[^\w.:]+/).includes(ip));
  // A line looks like `assigned 2: eth0    inet 10.0.0.5/24 scope global eth0`. list-addresses.sh describes
  // the other kinds of lines.
  const assigned = lines.flatMap((line) => {
    const [, device = '', family, ip] = /^assigned \d+: (\S+)\s+(inet6?) ([^\s/]+)/.exec(line) ?? [];
    return ip === undefined ? [] : [{ device, family, ip, line }];
  });
  const floating = assigned.filter(({ device, family, ip, line }) => {
    if (isListed('virtual', ip) || device.startsWith('vrrp')) return true;
    if (isListed('static', ip) || line.includes(' dynamic ')) return false;
    // Interfaces commonly have several IPv6 addresses. keepalived adds addresses with the `nodad` flag.
    if (family === 'inet6') return line.includes(' nodad ');
    // Every IPv4 address after the first one of an interface is secondary.
    return assigned.find((a) => a.device === device && a.family === family)?.ip !== ip;
  });
  const virtualIp = floating.find(({ ip }) => isListed('used', ip));
  if (!virtualIp) {
    // The IP address is fixed, but the DNS name may move.
    const names = taggedValues(output, 'named').flatMap((value) => value.trimStart().split(/\s+/));
    return isRoleAlias(host, taggedValues(output, 'canonical'), names)
      ? { floating: host, permanent: assigned.find(({ ip }) => isListed('used', ip))?.ip }
      : undefined;
  }
  const permanent = assigned.filter((a) => a.family === virtualIp.family && !floating.includes(a));
  return {
    floating: virtualIp.ip,
    permanent: (permanent.find((a) => a.device === virtualIp.device) ?? permanent[0])?.ip,
  };
}

/**
 * Returns true if a name is not one of the host's own, and it or its CNAME target suggests a role, as
 * `primary.db.service.consul` does. DNS does not show whether an alias moves, and most aliases never do.
 */
function isRoleAlias(name: string, targets: readonly string[], hostnames: readonly string[]): boolean {
  const firstLabel = (hostname: string): string | undefined => hostname.toLowerCase().split('.')[0];
  const isAlias = (other: string): boolean => !hostnames.some((own) => firstLabel(own) === firstLabel(other));
  return (
    isAlias(name) &&
    [name, ...targets.filter(isAlias)].some((alias) =>
      /\b(?:primary|master|leader|writer?|rw|vip)\b/i.test(alias),
    )
  );
}

/** A floating address leaves the host when the primary stops, so the fence could not be verified. */
export async function floatingObstacles(
  { node, asLogin }: InstalledNode,
  address: string,
): Promise<Obstacle[]> {
  const virtualIp = await findFloatingAddress(asLogin, address);
  if (!virtualIp) return [];
  return [
    {
      code: 'FLOATING_ADDRESS',
      node,
      message: `${node} is reached through ${virtualIp.floating}, which appears to be a floating address. If the address moves to another host when ${node} stops, the run loses access to ${node} and cannot finish the switchover`,
      remedy: `Run rollgate discover again, or use the host's permanent address${virtualIp.permanent === undefined ? '' : ` (${virtualIp.permanent})`} in the address and host.machine settings of ${node}. Acknowledge this risk only if the address never moves.`,
      acceptAs: 'floating-address',
    },
  ];
}

/** Replaces a virtual IP with the host's permanent address. Returns undefined if none is needed or known. */
export async function findPermanentAddress(
  connection: HostConnection,
  address: string,
  ctx: EffectContext,
): Promise<string | undefined> {
  try {
    const run = createScripts()(connection).asLogin();
    const { permanent } =
      (await findFloatingAddress((script, args) => run(script, args, ctx), address)) ?? {};
    const portSuffix = address.slice(address.lastIndexOf(':'));
    return permanent && `${permanent.includes(':') ? `[${permanent}]` : permanent}${portSuffix}`;
  } catch (error) {
    // Discovery reports an unreachable host when it inspects the node, and the plan repeats this check.
    if (error instanceof ConnectionLost) return undefined;
    throw error;
  }
}
