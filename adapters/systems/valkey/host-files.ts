import { posix } from 'node:path';
import type { z } from 'zod';
import { type NodeHost, type NodeId, nodeSpec, RollgateError } from '../../../core/index.js';
import type { Valkey } from './context.js';

export const hostOf = (v: Valkey, node: NodeId): NodeHost => v.host(nodeSpec(v.cluster, node));

export async function runOnHost(
  v: Valkey,
  node: NodeId,
  executable: string,
  ...args: string[]
): Promise<string | undefined> {
  const { code, stdout, stderr } = await hostOf(v, node).exec.run(
    { artifact: '', executable, args, timeoutMs: 30_000 },
    v.ctx,
  );
  if (code === 0) return stdout;
  if (code === 1 && stderr === '') return undefined;
  throw new RollgateError(
    'HOST_UNKNOWN',
    `${executable} failed on the host of ${node} with exit code ${code}: ${stderr.trim()}`,
    'Make sure that host.user is the user that runs the server.',
  );
}

/** Returns the unquoted values of a directive in the files that match `glob`. */
export async function readDirective(v: Valkey, node: NodeId, glob: string, name: string): Promise<string[]> {
  const files = ['-L', posix.dirname(glob), '-maxdepth', '1', '-type', 'f', '-name', posix.basename(glob)];
  const output = await runOnHost(
    v,
    node,
    'find',
    ...files,
    '-exec',
    'sed',
    '-nE',
    `s/^\\s*(${name})\\s+//Ip`,
    '{}',
    '+',
  );
  return (output ?? '').split('\n').flatMap((line) => line.replaceAll(/["']/g, '').trim() || []);
}

/** The name is unique, because Debian's `redis-server@` instances share one data directory. */
export const recordFile = (
  { cluster }: Valkey,
  node: NodeId,
  kind: 'files' | 'priority' | 'min-replicas',
): string => `rollgate-${kind}.${cluster.name}.${node}.json`;

export async function readRecord<T>(
  v: Valkey,
  node: NodeId,
  file: string,
  schema: z.ZodType<T>,
): Promise<T | undefined> {
  const content = await hostOf(v, node).files.read(file, v.ctx);
  return content && schema.parse(JSON.parse(content.toString()));
}
