import { RollgateError } from '../../core/index.js';
import type { DiscoveryRequest, AddressDiscovery } from '../systems/discovery.js';
import { builtInSystems } from '../registry/systems.js';
import { createSecretResolver } from '../registry/secrets.js';

export async function discoveryFor({
  url,
  tls,
}: Pick<DiscoveryRequest, 'url' | 'tls'>): Promise<AddressDiscovery> {
  const systems = new Set(
    Object.values(builtInSystems).flatMap(({ discovery }) => discovery.byAddress ?? []),
  );
  const secrets = createSecretResolver();
  for (const system of systems) if (await system.recognizes({ url, tls, secrets })) return system;
  const forms = [...systems].flatMap((system) => system.forms);
  throw new RollgateError(
    'USAGE',
    `unsupported URL scheme ${new URL(url).protocol}//`,
    `Specify ${forms.slice(0, -1).join(', ')} or ${forms.at(-1) ?? ''}.`,
  );
}

export const loginInAddress = (system: AddressDiscovery, address: URL | string) =>
  typeof address === 'string'
    ? (system.loginIn?.(address) ?? {})
    : { user: decodeURIComponent(address.username), password: decodeURIComponent(address.password) };
