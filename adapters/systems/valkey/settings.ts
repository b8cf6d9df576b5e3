import { z } from 'zod';
import { Address, Duration, SecretRef } from '../../../core/spec.js';
import { tlsSchema } from '../tls-settings.js';

const login = (server: string) => ({
  user: z.string().min(1).default('default').describe(`ACL user on the ${server}. Default: default.`),
  password: SecretRef.optional().describe(
    `Reference to the user's password on the ${server}, as env:NAME or file:/absolute/path.`,
  ),
});

export const ValkeySettings = z
  .strictObject({
    ...login('nodes'),
    tls: tlsSchema({})
      .optional()
      .describe(
        'TLS files for the nodes and Sentinels, as paths on the worker host. If omitted, TLS is not used.',
      ),
    clusterMode: z
      .boolean()
      .default(false)
      .describe('Whether the nodes run with cluster-enabled. Default: false.'),
    sentinel: z
      .strictObject({
        name: z
          .string()
          .min(1)
          .optional()
          .describe(
            "Name under which the Sentinels monitor the primary, such as mymaster. Default: the node's group.",
          ),
        addresses: z.array(Address).min(1).describe('Addresses (host:port) of all Sentinels.'),
        ...login('Sentinels'),
      })
      .optional()
      .describe('The Sentinels that monitor the nodes. Required if there are any.'),
    announced: z
      .record(z.string(), Address)
      .default({})
      .describe(
        'Map of node IDs to the addresses that the other nodes use, where they differ from those that the worker uses.',
      ),
    requestTimeout: Duration.default(5000).describe('Timeout for querying a node or Sentinel. Default: 5s.'),
  })
  .refine(({ clusterMode, sentinel }) => !clusterMode || sentinel === undefined, {
    error: 'either clusterMode or sentinel, but not both',
    path: ['sentinel'],
  });
export type ValkeySettings = z.infer<typeof ValkeySettings>;
