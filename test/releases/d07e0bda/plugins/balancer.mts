import { type NodeSpec, type Plugin, RollgateError, type Router } from 'rollgate/core';
import { z } from 'zod';

/** Schema for this router's entry under `routing` in the cluster file. */
const Settings = z.strictObject({
  kind: z.literal('balancer'),
  api: z.url().describe('URL of the load balancer admin API.'),
});

function createBalancer(settings: unknown): Router {
  const { api } = Settings.parse(settings);
  async function callApi(node: NodeSpec, request: RequestInit): Promise<string> {
    const response = await fetch(`${api}/servers/${node.id}/state`, request);
    if (response.ok) return response.text();
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `the load balancer returned HTTP ${response.status} for ${node.id}`,
      'Check the load balancer log, then retry.',
    );
  }
  return {
    async drain(_cluster, node, { signal }) {
      await callApi(node, { method: 'PUT', body: 'drained', signal });
    },
    async restore(_cluster, node, { signal }) {
      await callApi(node, { method: 'PUT', body: 'ready', signal });
    },
    async state(_cluster, node, { signal }) {
      const state = await callApi(node, { signal });
      return state === 'drained' ? 'drained' : state === 'ready' ? 'routed' : 'unknown';
    },
  };
}

export default {
  protocol: 1,
  routers: { balancer: { settings: Settings, create: ({ settings }) => createBalancer(settings) } },
} satisfies Plugin;
