import { whyUnreachable, whyUnhealthy } from '../core/gates/facts.js';
import type { ClusterView, NodeView, Observed } from '../core/index.js';
import { nodesOf, searchAttributes, valueOf } from '../core/index.js';
import { orAccept } from '../core/plan/input.js';
import { addingSearchAttributes, missingSearchAttributes, temporalAddress } from '../temporal/connection.js';
import { asRollgateError, noNamespace } from '../temporal/errors.js';
import { otherRelease } from '../temporal/worker-identity.js';
import { type Session, type SessionSource, workersOf } from './session.js';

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

/** A worker asks for work at least once a minute. */
const freshMs = 90_000;

/** Everything between this process and a worker. Stops at the first check without which the others cannot be made. */
export async function diagnose(sessions: SessionSource): Promise<readonly Check[]> {
  let session: Session;
  try {
    session = await sessions.open();
  } catch (error) {
    return [failed('temporal', error)];
  }
  const address = session.connection.options.address;
  const checks: Check[] = [
    {
      name: 'temporal',
      ok: true,
      observed: `connected to ${address === '' ? temporalAddress() : address}`,
    },
  ];
  const namespace = await check('namespace', () => checkNamespace(session));
  checks.push(namespace);
  if (!namespace.ok) return checks;
  checks.push(await check('search attributes', () => checkSearchAttributes(session)));
  checks.push(await check('workers', () => checkWorkers(session)));
  return checks;
}

async function check(name: string, make: () => Promise<Omit<Check, 'name'>>): Promise<Check> {
  try {
    return { name, ...(await make()) };
  } catch (error) {
    return failed(name, error);
  }
}

function failed(name: string, error: unknown): Check {
  const { message, remedy } = asRollgateError(error, `the ${name} check`);
  return { name, ok: false, observed: message, remedy };
}

async function checkNamespace(session: Session): Promise<Omit<Check, 'name'>> {
  const { namespace } = session;
  try {
    await session.connection.workflowService.describeNamespace({ namespace });
    return { ok: true, observed: `${namespace} exists` };
  } catch (error) {
    const known = asRollgateError(error, `namespace ${namespace}`);
    throw known.code === 'RUN_NOT_FOUND' ? noNamespace(namespace, error) : known;
  }
}

async function checkSearchAttributes(session: Session): Promise<Omit<Check, 'name'>> {
  const missing = await missingSearchAttributes(session.connection, session.namespace);
  if (missing.length === 0)
    return { ok: true, observed: `${Object.values(searchAttributes).join(', ')} are registered` };
  return {
    ok: true,
    observed: `not registered: ${missing.join(', ')} (runs still work, but you cannot filter them by these attributes)`,
    remedy: `Start a worker that has permission to register search attributes, or register them manually: ${addingSearchAttributes(session.namespace, missing)}`,
  };
}

const secondsSince = (at: string): number => Math.max(0, Math.round((Date.now() - Date.parse(at)) / 1000));

async function checkWorkers(session: Session): Promise<Omit<Check, 'name'>> {
  const seen = await workersOf(session);
  const remedy = `Start a worker with: rollgate worker --task-queue ${session.taskQueue}`;
  const alive = seen.filter((w) => Date.now() - Date.parse(w.lastSeen) < freshMs);
  if (alive.length > 0) {
    const others = alive.flatMap((w) => otherRelease(w.identity) ?? []);
    if (others.length > 0) {
      return {
        ok: false,
        observed: others.join('; '),
        remedy: 'Install the same rollgate version on all workers and clients.',
      };
    }
    return {
      ok: true,
      observed: `${alive.length} polling task queue ${session.taskQueue}: ${alive.map((w) => `${w.identity} (last seen ${secondsSince(w.lastSeen)} s ago)`).join(', ')}`,
    };
  }
  const last = seen
    .map((w) => w.lastSeen)
    .sort()
    .at(-1);
  return {
    ok: false,
    observed: `no worker is polling task queue ${session.taskQueue}${last === undefined ? '' : ` (last poll at ${last})`}`,
    remedy,
  };
}

/**
 * What an observation says about each node, and what in the cluster would forbid a run.
 * @param accepted names of obstacles that whoever asks bears
 */
export function clusterChecks(view: ClusterView, accepted: readonly string[] = []): readonly Check[] {
  return [
    ...nodesOf(view).map((node) => nodeCheck(view, node)),
    ...view.obstacles.map(({ code, node, message, remedy, acceptAs }) => {
      const name = `${view.cluster}${node === undefined ? '' : `/${node}`}: ${code}`;
      return acceptAs !== undefined && accepted.includes(acceptAs)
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
      observed: `${node.address} is unreachable${reason(node.reachable)}`,
      remedy:
        'Check that the node is running and reachable from the workers. Verify the address, user and secret references in the cluster file.',
    };
  }
  const unwell = whyUnhealthy(node);
  if (unwell) {
    return {
      name,
      ok: false,
      observed: `${node.address} is reachable but unhealthy: ${unwell.observed}`,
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
      ...(primary ? [] : [`lag ${show(node.lag)} (${view.positionUnit})`, inSync(node.inSync)]),
    ].join(', '),
  };
}

const reason = (observed: Observed<unknown>): string =>
  observed.kind === 'unknown' ? `: ${observed.reason}` : '';

const show = (observed: Observed<string | number>): string =>
  observed.kind === 'known' ? String(observed.value) : `unknown (${observed.reason})`;

function inSync(observed: Observed<boolean>): string {
  if (observed.kind === 'unknown') return `sync state unknown (${observed.reason})`;
  return observed.value ? 'in sync' : 'not in sync';
}
