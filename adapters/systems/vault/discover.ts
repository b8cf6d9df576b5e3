import {
  type PodSet,
  type DiscoveryRequest,
  type PodDescription,
  podTlsTodo,
  type SystemDiscovery,
} from '../discovery.js';
import { skipsVerification } from '../locate-server.js';
import { discoverVault, isVault } from './discover-nodes.js';
import { vaultSetup } from './init.js';
import { tokenRef } from './single-server.js';

function describePods(set: PodSet, tls: DiscoveryRequest['tls']): PodDescription {
  const { protocol, port = '' } =
    set.readUrl('pod', 'VAULT_API_ADDR') ?? set.readUrl('pod', 'VAULT_ADDR') ?? {};
  const usesTls = protocol !== 'http:';
  return {
    settings: { token: tokenRef, ...(usesTls && { tls }) },
    addresses: set.pods.map((pod) => `${set.hostOf(pod)}:${port || '8200'}`),
    todos: [
      'Provide VAULT_TOKEN to the worker. Without auto-unseal, also set settings.unsealKeys or unseal each pod manually. See docs/systems/vault.md.',
      ...(usesTls ? [podTlsTodo] : []),
    ],
  };
}

export const vaultDiscovery: SystemDiscovery = {
  images: ['vault'],
  describePods,
  byAddress: {
    forms: ['a Vault address (https://host:8200)'],
    passwordVariable: 'VAULT_TOKEN',
    skipsVerification: () => skipsVerification('vault'),
    recognizes: isVault,
    discover: discoverVault,
    init: vaultSetup,
  },
};
