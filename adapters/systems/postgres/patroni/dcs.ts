import { z } from 'zod';
import {
  type ClusterSpec,
  type EffectContext,
  type HostLookup,
  messageOf,
  type NodeId,
  RollgateError,
} from '../../../../core/index.js';
import type { DcsFacet } from '../../../../core/ports/dcs.js';
import { loadScript } from '../../../shell/load-script.js';
import { isManaged } from '../server/sessions.js';
import { dataDirOf } from './patronictl.js';

const launcher = loadScript(import.meta.url, './dcs.sh');
const pythonScript = loadScript(import.meta.url, './dcs.py');

const Members = z
  .array(
    z.object({
      name: z.string(),
      addresses: z.array(z.string()),
      isHealthy: z.boolean(),
      isLeader: z.boolean(),
    }),
  )
  .or(z.literal('unsupported'));

/** Accesses Patroni's etcd cluster through the first database host on which Patroni is running. */
export function createPatroniDcs(host: HostLookup): DcsFacet {
  async function query(
    { nodes }: ClusterSpec,
    without: NodeId,
    extra: readonly string[],
    ctx: EffectContext,
  ): Promise<string> {
    const failures: string[] = [];
    for (const node of nodes.filter(({ id }) => id !== without)) {
      const args = ['-c', launcher, 'rollgate', dataDirOf(node), pythonScript, ...extra];
      try {
        const { code, stdout, stderr } = await host(node).exec.run(
          { artifact: '', executable: '/bin/sh', args, timeoutMs: 60_000 },
          ctx,
        );
        if (code === 0) return stdout;
        failures.push(`from ${node.id}: ${stderr.trim().split('\n').at(-1) ?? ''}`);
      } catch (error) {
        ctx.signal.throwIfAborted();
        failures.push(messageOf(error));
      }
    }
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `the request to Patroni's DCS failed (${failures.join('; ') || 'the cluster has no other node'})`,
      'Check that Patroni is running on the other hosts and can reach its DCS.',
    );
  }
  return {
    members: async (cluster, without, ctx) =>
      isManaged(cluster) ? Members.parse(JSON.parse(await query(cluster, without, [], ctx))) : [],
    async transferLeadership(cluster, without, to, ctx) {
      await query(cluster, without, [to], ctx);
    },
  };
}
