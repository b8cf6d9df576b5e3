import { isAcknowledged } from '../core/risks.js';
import { whyUnreachable, whyUnhealthy } from '../core/gates/checks.js';
import type { ClusterView, NodeView, Observed } from '../core/index.js';
import { nodesOf, searchAttributes, valueOf } from '../core/index.js';
import { orAccept } from '../core/plan/input.js';
import {
  registrationCommands,
  missingSearchAttributes,
  temporalAddress,
} from '../adapters/temporal/connection.js';
import { asRollgateError, noNamespace } from '../adapters/temporal/errors.js';
import { versionMismatch } from '../adapters/temporal/worker-identity.js';
import { checkInventory } from './diagnose-inventory.js';
import { type Session, type SessionSource, listWorkers } from './session.js';

/** The result of one setup check from {@link RollgateClient.diagnose}. */
export interface Check {
  /** The component that was checked, such as `namespace` or `workers`. */
  readonly name: string;
  /** Whether the check passed. */
  readonly ok: boolean;
  /** A description of the observed state. */
  readonly observed: string;
  /** How to fix the problem. A passed check can also include a recommendation. */
  readonly remedy?: string;
}

/** A worker counts as alive for this long after a poll. Running workers poll at least once a minute. */
const maxPollAgeMs = 90_000;

/**
 * Checks the connection, namespace, search attributes and workers. A failure of the first two skips the rest.
 */
export async function diagnose(sessions: SessionSource): Promise<readonly Check[]> {
  let session: Session;
  try {
    session = await sessions.open();
  } catch (error) {
    return [failedCheck('temporal', error)];
  }
  const address = session.connection.options.address;
  const observed = `connected to ${address === '' ? temporalAddress() : address}`;
  const checks: Check[] = [{ name: 'temporal', ok: true, observed }];
  const namespace = await runCheck('namespace', () => checkNamespace(session));
  checks.push(namespace);
  if (!namespace.ok) return checks;
  checks.push(await runCheck('search attributes', () => checkSearchAttributes(session)));
  const workers = await runCheck('workers', () => checkWorkers(session));
  checks.push(workers);
  if (workers.ok)
    checks.push(
      await runCheck('inventory', async () => checkInventory((await listWorkers(session)).filter(isPolling))),
    );
  return checks;
}

async function runCheck(name: string, perform: () => Promise<Omit<Check, 'name'>>): Promise<Check> {
  try {
    return { name, ...(await perform()) };
  } catch (error) {
    return failedCheck(name, error);
  }
}

function failedCheck(name: string, error: unknown): Check {
  const { message, remedy } = asRollgateError(error, `the ${name} check`);
  return { name, ok: false, observed: message, remedy };
}

async function checkNamespace(session: Session): Promise<Omit<Check, 'name'>> {
  const { namespace } = session;
  try {
    await session.connection.workflowService.describeNamespace({ namespace });
    return { ok: true, observed: `${namespace} exists` };
  } catch (error) {
    const converted = asRollgateError(error, `namespace ${namespace}`);
    // The conversion reports Temporal's "not found" as a missing run, but this request was for the namespace.
    throw converted.code === 'RUN_NOT_FOUND' ? noNamespace(namespace, error) : converted;
  }
}

async function checkSearchAttributes(session: Session): Promise<Omit<Check, 'name'>> {
  const missing = await missingSearchAttributes(session.connection, session.namespace);
  if (missing.length === 0)
    return { ok: true, observed: `${Object.values(searchAttributes).join(', ')} are registered` };
  return {
    ok: true,
    observed: `not registered: ${missing.join(', ')} (runs still work, but you cannot filter them by these attributes)`,
    remedy: `Start a worker that has permission to register search attributes, or register them manually: ${registrationCommands(session.namespace, missing)}`,
  };
}

const isPolling = ({ lastSeen }: { readonly lastSeen: string }): boolean =>
  Date.now() - Date.parse(lastSeen) < maxPollAgeMs;

const secondsSince = (time: string): number =>
  Math.max(0, Math.round((Date.now() - Date.parse(time)) / 1000));

async function checkWorkers(session: Session): Promise<Omit<Check, 'name'>> {
  const workers = await listWorkers(session);
  const remedy = `Start a worker with: rollgate worker --task-queue ${session.taskQueue}`;
  const alive = workers.filter(isPolling);
  if (alive.length > 0) {
    const mismatches = alive.flatMap((w) => versionMismatch(w.identity) ?? []);
    if (mismatches.length > 0) {
      return {
        ok: false,
        observed: mismatches.join('; '),
        remedy: 'Install the same rollgate version on all workers and clients.',
      };
    }
    return {
      ok: true,
      observed: `${alive.length} polling task queue ${session.taskQueue}: ${alive.map((w) => `${w.identity} (last seen ${secondsSince(w.lastSeen)} s ago)`).join(', ')}`,
    };
  }
  const lastPoll = workers
    .map((w) => w.lastSeen)
    .sort()
    .at(-1);
  return {
    ok: false,
    observed: `no worker is polling task queue ${session.taskQueue}${lastPoll === undefined ? '' : ` (last poll at ${lastPoll})`}`,
    remedy,
  };
}

/** @param accepted - The names of acknowledged risks, whose blockers count as passed. */
export function clusterChecks(view: ClusterView, accepted: readonly string[] = []): readonly Check[] {
  return [
    ...nodesOf(view).map((node) => nodeCheck(view, node)),
    ...view.obstacles.map(({ code, node, message, remedy, acceptAs }) => {
      const name = `${view.cluster}${node === undefined ? '' : `/${node}`}: ${code}`;
      return acceptAs !== undefined && isAcknowledged(acceptAs, accepted)
        ? { name, ok: true, observed: `acknowledged risk ${acceptAs}: ${message}` }
        : { name, ok: false, observed: message, remedy: orAccept(remedy, acceptAs) };
    }),
  ];
}

function nodeCheck(view: ClusterView, node: NodeView): Check {
  const name = `${view.cluster}/${node.id}`;
  if (whyUnreachable(node)) {
    return {
      name,
      ok: false,
      observed: `${node.address} is unreachable${reasonSuffix(node.reachable)}`,
      remedy:
        'Check that the node is running and reachable from the workers. Verify the address, user and secret references in the cluster file.',
    };
  }
  const problem = whyUnhealthy(node);
  if (problem) {
    return {
      name,
      ok: false,
      observed: `${node.address} is reachable but unhealthy: ${problem.observed}`,
      remedy: "Check the node's server log.",
    };
  }
  const primary = valueOf(node.role) === 'primary';
  return {
    name,
    ok: true,
    observed: [
      node.address,
      show(node.role),
      `version ${show(node.version)}`,
      `epoch ${show(node.epoch)}`,
      ...(primary ? [] : [`lag ${show(node.lag)} (${view.positionUnit})`, describeSync(node.inSync)]),
    ].join(', '),
  };
}

const reasonSuffix = (observed: Observed<unknown>): string =>
  observed.kind === 'unknown' ? `: ${observed.reason}` : '';

const show = (observed: Observed<string | number>): string =>
  observed.kind === 'known' ? String(observed.value) : `unknown (${observed.reason})`;

function describeSync(observed: Observed<boolean>): string {
  if (observed.kind === 'unknown') return `sync state unknown (${observed.reason})`;
  return observed.value ? 'in sync' : 'not in sync';
}
