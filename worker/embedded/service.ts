import proto from '@temporalio/proto';
import { messageOf, RollgateError } from '../../core/index.js';
import { trainIdOf } from '../../core/train/state.js';
import { isWorkflowMissing } from '../../adapters/temporal/errors.js';
import { isAlive, log } from './child.js';
import {
  claimVariables,
  conflictingNames,
  mergeEnvironment,
  whyWaiting,
  withoutChecksums,
} from './environment.js';
import type { Caller, Needs, Status } from './protocol.js';
import { type Server, startServer } from './server.js';
import { type Claim, type State, unfinishedWorkflows, writeState } from './state.js';
import { isComplete, type Pool, restartKeyOf, stopWorkers, syncWorkers } from './workers.js';

/*
 * The operations of the supervisor, which `supervisor-main.ts` calls one at a time.
 *
 * A command stores a claim before it starts a workflow, and the claim is removed when the workflow has closed. A task
 * queue without claims takes the options and environment of each new command. With claims, its workers are not
 * restarted, and a workflow that needs different options or secrets is rejected.
 */

export interface Service {
  readonly directory: string;
  readonly binary: string;
  readonly state: State;
  readonly pools: Map<string, Pool>;
  /** The connection of the command that made each claim. While it is open, the workflow may not exist yet. */
  readonly submitters: WeakMap<Claim, { readonly destroyed: boolean }>;
  server?: Server;
}

const claimsOn = ({ state }: Service, taskQueue: string): Claim[] =>
  state.claims.filter((claim) => claim.setup.taskQueue === taskQueue);

const whyPoolWaits = (service: Service, { env, setup }: Pool): RollgateError | undefined =>
  whyWaiting(env, claimsOn(service, setup.taskQueue));

/** Starts the server unless it is running, and removes the claims of closed workflows. */
export async function refresh(service: Service): Promise<Server> {
  const { binary, directory, state, submitters } = service;
  if (!service.server || !isAlive(service.server.process)) {
    // Workers must not keep connecting to a port that another process can now take.
    await stopChildren(service, 0);
    service.server = await startServer(binary, directory, state);
    log(`Started Temporal on ${service.server.address}`);
  }
  const claims: Claim[] = [];
  for (const claim of state.claims)
    if (submitters.get(claim)?.destroyed === false || (await isUnfinished(service.server, claim)))
      claims.push(claim);
  if (claims.length < state.claims.length) await storeClaims(service, claims);
  return service.server;
}

async function storeClaims({ directory, state }: Service, claims: Claim[]): Promise<void> {
  await writeState(directory, { ...state, claims });
  state.claims = claims;
}

function isUnfinished({ client }: Server, { workflowId, setup }: Claim): Promise<boolean> {
  return client.withDeadline(Date.now() + 30_000, async () => {
    // The raw request does not decode the memo, for which the supervisor has no codec.
    const request = { namespace: 'default', execution: { workflowId } };
    try {
      const { workflowExecutionInfo } = await client.workflowService.describeWorkflowExecution(request);
      if (!workflowExecutionInfo?.closeTime || workflowExecutionInfo.status === continuedAsNew) return true;
    } catch (error) {
      if (!isWorkflowMissing(error)) throw error;
    }
    // The runs of a release train have no claims of their own, and can outlive the train.
    const query = `ExecutionStatus = 'Running' AND TaskQueue = ${JSON.stringify(setup.taskQueue)}`;
    return workflowId.startsWith(trainIdOf('')) && (await client.workflow.count(query)).count > 0;
  });
}

const continuedAsNew =
  proto.temporal.api.enums.v1.WorkflowExecutionStatus.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW;

/** Restarts the processes that have crashed, and starts the workers of the other task queues after a reboot. */
export async function restartMissing(service: Service): Promise<void> {
  const { address } = await refresh(service);
  for (const pool of service.pools.values()) {
    if (isComplete(pool) || whyPoolWaits(service, pool)) continue;
    await syncWorkers(pool, service.directory, address).catch((error: unknown) => {
      log(messageOf(error));
      if (claimsOn(service, pool.setup.taskQueue).length === 0 && !pool.children.some(isAlive))
        service.pools.delete(pool.setup.taskQueue);
    });
  }
}

/** Prepares the workers for a command. With `needs`, also stores the claim of the workflow that it submits. */
export async function attach(
  service: Service,
  caller: Caller,
  needs: Needs | undefined,
  connection: { readonly destroyed: boolean },
): Promise<Status> {
  const server = await refresh(service);
  const { taskQueue } = caller.setup;
  for (const { setup } of service.state.claims) {
    const isRunning = service.pools.get(setup.taskQueue)?.children.some(isAlive);
    if (setup.taskQueue !== taskQueue && !isRunning) await updatePool(service, { ...caller, setup });
  }
  const pool = await updatePool(service, caller, needs);
  const waiting = whyPoolWaits(service, pool);
  if (waiting) throw waiting;
  const warnings = checkCompatibility(pool, claimsOn(service, taskQueue), caller, needs);
  await syncWorkers(pool, service.directory, server.address);
  if (needs) {
    const claim = {
      workflowId: needs.workflowId,
      setup: pool.setup,
      variables: claimVariables(needs.variables, pool.env),
    };
    service.submitters.set(claim, connection);
    await storeClaims(service, [...service.state.claims, claim]);
  }
  const status = statusOf(service, server);
  return { ...status, codec: pool.setup.codec, warnings: [...status.warnings, ...warnings] };
}

async function updatePool(service: Service, caller: Caller, needs?: Needs): Promise<Pool> {
  const { taskQueue } = caller.setup;
  const claims = claimsOn(service, taskQueue);
  const previous = service.pools.get(taskQueue);
  const setup = claims[0]?.setup ?? caller.setup;
  const env = mergeEnvironment(previous?.env, caller.env, claims, needs?.variables);
  const restartKey = restartKeyOf({ ...caller, setup, env });
  const isReusable =
    previous?.children.some(isAlive) && (claims.length > 0 || previous.restartKey === restartKey);
  if (previous && !isReusable) await stopWorkers(previous, 0);
  const pool =
    previous && isReusable
      ? { ...previous, setup, env }
      : { ...caller, setup, env, restartKey, children: [] };
  service.pools.set(taskQueue, pool);
  return pool;
}

/** Throws if the workers cannot execute the caller's workflow as requested. Returns warnings for other differences. */
function checkCompatibility(pool: Pool, claims: readonly Claim[], caller: Caller, needs?: Needs): string[] {
  const runs = unfinishedWorkflows({ claims }).join(', ');
  const { plugins, codec = pool.setup.codec, cwd } = caller.setup;
  const secrets = conflictingNames(pool.env, caller.env, claims);
  const conflicts = secrets.filter((name) => needs?.variables.includes(name));
  if (needs && plugins.some((plugin) => !pool.setup.plugins.includes(plugin))) conflicts.push('--plugin');
  if (codec !== pool.setup.codec) conflicts.push('--codec');
  if (conflicts.length > 0) {
    throw new RollgateError(
      'USAGE',
      `the embedded workers are executing ${runs} with a different value of ${conflicts.join(', ')}`,
      'Wait until the run finishes, or add --task-queue with a new name to start separate workers.',
    );
  }
  const warnings = secrets
    .filter((name) => caller.env[name])
    .map((name) => `the embedded workers ignore this command's value of ${name} until ${runs} finishes`);
  if (needs?.runsCommands && cwd !== pool.setup.cwd)
    warnings.push(`the embedded workers resolve relative paths in commands from ${pool.setup.cwd}`);
  if (caller.installation.version !== pool.installation.version)
    warnings.push(`the embedded workers run rollgate ${pool.installation.version} until ${runs} finishes`);
  return warnings;
}

export function statusOf(service: Service, server: Server): Status {
  const pools = [...service.pools.values()];
  const workers = pools.flatMap((pool) => pool.children.filter(isAlive).flatMap((child) => child.pid ?? []));
  return {
    address: server.address,
    ui: server.ui,
    pids: { supervisor: process.pid, server: server.process.pid, workers },
    unfinished: unfinishedWorkflows(service.state),
    warnings: pools.flatMap((pool) => whyPoolWaits(service, pool)?.message ?? []),
  };
}

/** A forced stop allows secrets to be rotated. */
export async function prepareStop(service: Service, force: boolean): Promise<Status> {
  const status = statusOf(service, (force ? service.server : undefined) ?? (await refresh(service)));
  if (status.unfinished.length > 0 && !force) {
    throw new RollgateError(
      'RUN_ALREADY_RUNNING',
      `the embedded Temporal service is still executing ${status.unfinished.join(', ')}`,
      'Wait until the run finishes. To stop earlier, use "rollgate pause", wait until the run has paused, and add --force.',
    );
  }
  await storeClaims(service, service.state.claims.map(withoutChecksums));
  return status;
}

export async function stopChildren(service: Service, graceMs: number): Promise<void> {
  await Promise.all([...service.pools.values()].map((pool) => stopWorkers(pool, graceMs)));
  await service.server?.stop();
  service.server = undefined;
}
