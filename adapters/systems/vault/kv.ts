import { z } from 'zod';
import { type NodeId, RollgateError } from '../../../core/index.js';
import { call, slowRequest, type Vault } from './client.js';

/** The API paths of the test secrets, each with a trailing slash. In KV version 1, both are the same. */
export interface KvPaths {
  readonly data: string;
  readonly metadata: string;
}

const Mount = z.object({
  data: z
    .object({
      path: z.string(),
      type: z.string(),
      options: z.object({ version: z.string().optional() }).nullish(),
    })
    .optional(),
});

/**
 * Detects the KV version with the endpoint that `vault kv` uses, which any capability within the mount allows.
 * @throws SYSTEM_REFUSED if the token has access to no such KV engine.
 */
export async function findKv(v: Vault, active: NodeId): Promise<KvPaths> {
  const { mount, path } = v.settings.kv;
  const { data } = await call(v, active, `sys/internal/ui/mounts/${mount}`, Mount, { allow: [403] });
  if (data?.type !== 'kv' || data.path !== `${mount}/`)
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `no KV secrets engine is mounted at ${mount}/, or the token has no access to it`,
      `Check settings.kv.mount, the token and its policy. To create the engine, run \`vault secrets enable -path=${mount} kv\`.`,
    );
  return data.options?.version === '2'
    ? { data: `${mount}/data/${path}/`, metadata: `${mount}/metadata/${path}/` }
    : { data: `${mount}/${path}/`, metadata: `${mount}/${path}/` };
}

export const canaryKey = 'rollgate-canary';
export const probeKeyPrefix = 'rollgate-probe.';

/** Both KV versions accept this body. */
export const secretBody = (value: string): object => ({ data: { value } });

const Secret = z.object({ data: z.object({ data: z.object({ value: z.string() }).nullable() }).optional() });

export const readSecret = async (
  v: Vault,
  active: NodeId,
  path: string,
  limit: { timeoutMs: number } = slowRequest,
): Promise<string | undefined> =>
  (await call(v, active, path, Secret, { ...limit, allow: [404] })).data?.data?.value;

/** An empty path returns HTTP 404 with no errors, unlike a missing mount. */
const Listing = z.union([
  z.object({ data: z.object({ keys: z.array(z.string()) }) }).transform(({ data }) => data.keys),
  z.object({ errors: z.tuple([]) }).transform((): string[] => []),
]);

export const listKeys = (v: Vault, active: NodeId, kv: KvPaths): Promise<string[]> =>
  call(v, active, `${kv.metadata}?list=true`, Listing, { ...slowRequest, allow: [404] });
