import { type NodeSpec, type Plugin, RollgateError, type Router } from 'rollgate/core';
import { z } from 'zod';

/** `routing` of a cluster file, or one entry of it. */
const Settings = z.strictObject({
  kind: z.literal('balancer'),
  api: z.url().describe('Where the load balancer is administered.'),
});

function createBalancer(settings: unknown): Router {
  const { api } = Settings.parse(settings);
  async function ask(node: NodeSpec, request: RequestInit): Promise<string> {
    const response = await fetch(`${api}/servers/${node.id}/state`, request);
    if (response.ok) return response.text();
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `the load balancer answers ${response.status} for ${node.id}`,
      'Look at its log, then retry.',
    );
  }
  return {
    async drain(_cluster, node, { signal }) {
      await ask(node, { method: 'PUT', body: 'drained', signal });
    },
    async restore(_cluster, node, { signal }) {
      await ask(node, { method: 'PUT', body: 'ready', signal });
    },
    async state(_cluster, node, { signal }) {
      const state = await ask(node, { signal });
      return state === 'drained' ? 'drained' : state === 'ready' ? 'routed' : 'unknown';
    },
  };
}

export default {
  protocol: 1,
  routers: { balancer: { settings: Settings, create: ({ settings }) => createBalancer(settings) } },
} satisfies Plugin;
