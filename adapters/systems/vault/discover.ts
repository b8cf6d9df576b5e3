import {
  type PodSet,
  type DiscoveryRequest,
  type PodDescription,
  podTlsTodo,
  type SystemDiscovery,
} from '../discovery.js';

function describePods(set: PodSet, tls: DiscoveryRequest['tls']): PodDescription {
  const { protocol, port = '' } =
    set.readUrl('pod', 'VAULT_API_ADDR') ?? set.readUrl('pod', 'VAULT_ADDR') ?? {};
  const usesTls = protocol !== 'http:';
  return {
    settings: { token: 'env:VAULT_TOKEN', ...(usesTls && { tls }) },
    addresses: set.pods.map((pod) => `${set.hostOf(pod)}:${port || '8200'}`),
    todos: [
      'Provide VAULT_TOKEN to the worker. Without auto-unseal, also set settings.unsealKeys or unseal each pod manually. See docs/systems/vault.md.',
      ...(usesTls ? [podTlsTodo] : []),
    ],
  };
}

export const vaultDiscovery: SystemDiscovery = { images: ['vault'], describePods };
