import { fileURLToPath } from 'node:url';
import { Client, type Connection, type WorkflowClientInterceptor } from '@temporalio/client';
import { loadCodec } from '../../adapters/registry/codec.js';
import { moduleUrl } from '../../adapters/registry/load-module.js';
import { connectLoopback } from '../../adapters/temporal/connection.js';
import { version } from '../../adapters/temporal/worker-identity.js';
import { openRequestAuth } from './auth/index.js';
import { shouldUseEmbedded, type Terminal } from './choose.js';
import { agentVariable, hasForwardedAgent } from './environment.js';
import { sendOrLaunch } from './launch.js';
import { needsOf } from './needs.js';
import type { Caller, Exchange, Needs } from './protocol.js';
import { stateDirectory } from './state.js';

interface CommandOptions {
  readonly embedded?: boolean;
  readonly taskQueue: string;
  readonly plugin?: readonly string[];
  readonly codec?: string;
}

const forwardedAgentWarning =
  'your SSH agent appears to be forwarded. If this SSH session ends, the workers cannot open new connections with its keys. Use a key file or an agent on this host.';

/**
 * Connects a command to the embedded service, which then runs at least until this process exits. Returns undefined if
 * the command must use another Temporal service.
 */
export async function connectEmbedded(
  options: CommandOptions,
  terminal: Terminal,
): Promise<{ client: Client; connection: Connection; namespace: string } | undefined> {
  if (!(await shouldUseEmbedded(options.embedded ?? false, terminal))) return undefined;
  const { env, log } = terminal;
  const directory = stateDirectory(env);
  const caller: Caller = {
    env,
    setup: {
      taskQueue: options.taskQueue,
      plugins: (options.plugin ?? []).map(moduleUrl),
      codec: options.codec === undefined ? undefined : moduleUrl(options.codec),
      cwd: process.cwd(),
    },
    installation: {
      node: process.execPath,
      entry: fileURLToPath(new URL('./worker-main.js', import.meta.url)),
      version,
    },
  };
  const warned = new Set<string>();
  const warnOnce = (warning: string): void => {
    if (!warned.has(warning)) log(`Warning: ${warning}`);
    warned.add(warning);
  };
  const attach = async (needs?: Needs): Promise<Exchange> => {
    const exchange = await sendOrLaunch(directory, { kind: 'attach', caller, needs }, terminal);
    exchange.status.warnings.forEach(warnOnce);
    if (needs?.variables.includes(agentVariable) && hasForwardedAgent(env)) warnOnce(forwardedAgentWarning);
    return exchange;
  };
  const withClaim = async <T>(workflowId: string, args: unknown, submit: () => Promise<T>): Promise<T> => {
    const { socket } = await attach(needsOf(workflowId, args, env));
    return submit().finally(() => socket.destroy());
  };
  const claiming: WorkflowClientInterceptor = {
    startWithDetails: (input, next) =>
      withClaim(input.options.workflowId, input.options.args, () => next(input)),
    // Only `rollgate train update` sends new documents to a running workflow.
    startUpdate: (input, next) =>
      input.updateName === 'update'
        ? withClaim(input.workflowExecution.workflowId, input.args, () => next(input))
        : next(input),
  };

  const { status, socket } = await attach();
  socket
    .unref()
    .on('close', () =>
      warnOnce('the embedded Temporal service has stopped. To resume unfinished runs, run: rollgate list'),
    );
  log(`Temporal UI (embedded): ${status.ui}`);
  const auth = await openRequestAuth(directory);
  const payloadCodecs = auth.payloadCodecs(status.codec === undefined ? [] : await loadCodec(status.codec));
  const workflow = [claiming, ...(auth.clientInterceptors.workflow as WorkflowClientInterceptor[])];
  const temporal = connectLoopback(status.address);
  const interceptors = { ...auth.clientInterceptors, workflow };
  return { ...temporal, client: new Client({ ...temporal, dataConverter: { payloadCodecs }, interceptors }) };
}
