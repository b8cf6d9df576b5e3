import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ClientInterceptors } from '@temporalio/client';
import type { PayloadCodec } from '@temporalio/common';
import type { ActivityInterceptorsFactory } from '@temporalio/worker';
import { requireTickets } from './activity-interceptor.js';
import { issueTickets } from './client-interceptor.js';
import { createSigningCodec } from './signing-codec.js';
import { openAuthStore } from './store.js';
import { enablingGlobal } from './ticket.js';

/*
 * Every local user can reach the embedded Temporal server, so its workers authenticate each request. A codec signs all
 * payloads with a private key. Interceptors append a ticket to the arguments of each call, which names the call and
 * can be used once. docs/security.md lists the limits.
 */

export interface RequestAuth {
  /** Returns the codecs for a client or worker, which include the user's own. */
  payloadCodecs(userCodecs?: readonly PayloadCodec[]): PayloadCodec[];
  /** Every client needs these, including the one in a worker. */
  readonly clientInterceptors: ClientInterceptors;
  /** This must be the first activity interceptor of every worker, including backup workers. */
  readonly activityInterceptor: ActivityInterceptorsFactory;
  /** Loads one of rollgate's workflow bundles with its ticket checks enabled. */
  workflowBundle(codePath: string): Promise<{ code: string }>;
}

/** Loads the signing key from the user's private state directory, and creates the key on first use. */
export async function openRequestAuth(stateDirectory: string): Promise<RequestAuth> {
  const store = await openAuthStore(join(stateDirectory, 'auth'));
  return {
    payloadCodecs: (userCodecs = []) => [createSigningCodec(store.key, userCodecs)],
    clientInterceptors: { workflow: [issueTickets(store)] },
    activityInterceptor: requireTickets(store),
    async workflowBundle(codePath) {
      const code = await readFile(codePath, 'utf8');
      // The SDK requires its version on the first line and the source map on the last.
      const end = code.lastIndexOf('\n//# sourceMappingURL=');
      return { code: `${code.slice(0, end)}\n;globalThis.${enablingGlobal} = true;${code.slice(end)}` };
    },
  };
}
