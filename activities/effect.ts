import { AsyncLocalStorage } from 'node:async_hooks';
import { ApplicationFailure, CancelledFailure, Context } from '@temporalio/activity';
import type { Identities } from '../core/identity.js';
import {
  type Activities,
  type ChangingActivities,
  type ClusterSpec,
  type DataSystem,
  type EffectContext,
  type Holder,
  type HostLookup,
  messageOf,
  type MigrationChangingActivities,
  type NotAfter,
  type ProbeRunner,
  RollgateError,
  type Router,
  type RunState,
  type SecretResolver,
  type Switchover,
  type VersionSwitchFacet,
} from '../core/index.js';
import { poll, sleep as delay } from '../util/poll.js';
import { requireInTime } from './not-after.js';

/** How often a living effect tells Temporal so, ms: well below the shortest heartbeat timeout. */
const heartbeatEvery = 250;

const inProgress = new AsyncLocalStorage<EffectContext>();

/** The effect in progress, for code that is not handed its context. */
export const effectInProgress = (): EffectContext | undefined => inProgress.getStore();

/** Run an effect that changes something; it changes nothing once a newer attempt has begun. */
const change = <T>(
  input: RunReference,
  secrets: SecretResolver,
  run: (ctx: EffectContext) => Promise<T>,
): Promise<T> =>
  effect(input, secrets, (ctx) =>
    withToken({ ...ctx, token: Context.current().info.currentAttemptScheduledTimestampMs }, run),
  );

/** All that `run` changes carries the token, also where the context is not handed on. */
export const withToken = <T>(
  ctx: EffectContext & { readonly token: number },
  run: (ctx: EffectContext) => Promise<T>,
): Promise<T> => inProgress.run(ctx, () => run(ctx));

/**
 * Run one effect for a Temporal activity: it heartbeats as long as it runs, is cancelled with the activity, and
 * its errors become failures whose type is the code of the error catalogue, with every secret taken out.
 */
export async function effect<T>(
  { runId, identities }: RunReference,
  secrets: SecretResolver,
  run: (ctx: EffectContext) => Promise<T>,
  heartbeatEveryMs = heartbeatEvery,
): Promise<T> {
  const context = Context.current();
  let details: unknown = context.info.heartbeatDetails;
  const timer = setInterval(() => context.heartbeat(details), heartbeatEveryMs);
  try {
    const { scheduledTimestampMs: first, currentAttemptScheduledTimestampMs: handedOut } = context.info;
    return await run({
      runId,
      identities,
      warn: (message) => void context.log.warn(secrets.redact(message)),
      spentMs: Math.max(0, handedOut - first),
      clockAheadMs: Date.now() - handedOut,
      resumed: context.info.heartbeatDetails as unknown,
      signal: context.cancellationSignal,
      heartbeat: (seen) => {
        details = seen;
        context.heartbeat(seen);
      },
    });
  } catch (error) {
    throw toFailure(error, secrets);
  } finally {
    clearInterval(timer);
  }
}

interface RunReference {
  readonly runId: string;
  readonly identities?: Identities | undefined;
}
type AnyInput = RunReference & NotAfter;
type AnyEffect = (input: AnyInput, ctx: EffectContext) => Promise<unknown>;
type Effects<A> = {
  readonly [K in keyof A]: A[K] extends (input: infer I) => infer R
    ? (input: I, ctx: EffectContext) => R
    : never;
};

export type RehearsedActivities = ChangingActivities & MigrationChangingActivities;

type Made<A, E> = Pick<A, keyof E & keyof A>;
type Needed = Pick<ActivityDependencies, 'secrets' | 'system' | 'router'>;

const asActivities = <A, E>(deps: Needed, run: typeof effect, effects: E): Made<A, E> =>
  Object.fromEntries(
    Object.entries(effects as Readonly<Record<string, AnyEffect>>).map(([name, body]) => [
      name,
      (input: AnyInput) =>
        run(input, deps.secrets, async (ctx) => {
          await requireInTime(deps, input, ctx);
          return body(input, ctx);
        }),
    ]),
  ) as Made<A, E>;

/** Effects that change nothing, as Temporal calls them; also those that may run twice at the same time. */
export const looking = <E extends Partial<Effects<Activities>>>(deps: Needed, effects: E) =>
  asActivities<Activities, E>(deps, effect, effects);

/** Effects that change something, as Temporal calls them: see {@link change}. Each has its rehearsal in `rehearsals.ts`. */
export const changing = <E extends Partial<Effects<RehearsedActivities>>>(deps: Needed, effects: E) =>
  asActivities<RehearsedActivities, E>(deps, change, effects);

/** Details of a failure: `[{ remedy }]`. `final`: not to be tried again, whatever its code says. */
export function toFailure(
  error: unknown,
  secrets: SecretResolver,
  { final = false }: { final?: boolean } = {},
): Error {
  if (error instanceof CancelledFailure || error instanceof ApplicationFailure) return error;
  if (error instanceof RollgateError) {
    return ApplicationFailure.create({
      type: error.code,
      message: secrets.redact(error.message),
      nonRetryable: final || !error.retryable,
      details: [{ remedy: secrets.redact(error.remedy) }],
    });
  }
  const failure = ApplicationFailure.create({
    type: 'INTERNAL',
    message: secrets.redact(messageOf(error)),
    details: [{ remedy: 'Check the worker log for details. Then retry the step or roll back.' }],
  });
  if (error instanceof Error && error.stack) failure.stack = secrets.redact(error.stack);
  return failure;
}

/** Temporal records an activity as canceled only if it throws `CancelledFailure`. */
function rethrowAsCanceled(error: unknown, signal: AbortSignal | undefined): never {
  const isAbort = signal?.aborted && error instanceof Error && error.name === 'AbortError';
  throw isAbort ? new CancelledFailure('the activity was canceled while waiting') : error;
}

/** Waits, and throws `CancelledFailure` if the activity is canceled. */
export const sleep = (ms: number, signal: AbortSignal): Promise<void> =>
  delay(ms, signal).catch((error: unknown) => rethrowAsCanceled(error, signal));

/** Like {@link poll}, but throws `CancelledFailure`, and replaces the heartbeat details only if `details` is set. */
export const pollInActivity: typeof poll = (observe, isDone, options, ctx = {}) =>
  poll(observe, isDone, options, options.details ? ctx : { signal: ctx.signal }).catch((error: unknown) =>
    rethrowAsCanceled(error, ctx.signal),
  );

/** What the activities act through; wired by the worker, faked by tests of the activities' own logic. */
export interface ActivityDependencies {
  readonly system: (cluster: ClusterSpec) => DataSystem;
  readonly host: HostLookup;
  readonly router: (cluster: ClusterSpec) => Router;
  readonly probe: ProbeRunner;
  readonly secrets: SecretResolver;
  /** The id of the Temporal namespace that gives out the work. */
  readonly temporal: string;
  /** Absent where no Temporal server runs the activities. */
  readonly workflows?: {
    /** The workflow ID of the calling activity. */
    ownId(): string;
    /** The workflow ID of the lock's run, if that run is still open and is not the caller's own. */
    otherRunning(lock: Holder): Promise<string | undefined>;
  };
  /** See `findStandBys`; absent: there are none. */
  readonly standBys?: () => Promise<readonly string[]>;
  /** Where a backup of a run is to be, in a directory that exists. `name` is a plain word. */
  readonly backupFile: (runId: string, name: string) => Promise<string>;
  /** Write summary and report of a run; returns the directory. */
  readonly writeArtifacts: (state: RunState) => Promise<{ directory: string }>;
}

type Facet =
  'backup' | 'consumers' | 'membership' | 'formation' | 'migration' | 'standbyStart' | 'growth' | 'storage';

/** A facet that the plan has found. @throws SYSTEM_REFUSED */
export function needed<F extends Facet>(system: DataSystem, facet: F): NonNullable<DataSystem[F]> {
  return system[facet] ?? refuseFor(system, `the "${facet}" capability`);
}

/** How the plan has found that the feature level changes. @throws SYSTEM_REFUSED */
export function versionSwitchBy<K extends VersionSwitchFacet['kind']>(
  kind: K,
  { versionSwitch, name }: Pick<DataSystem, 'versionSwitch' | 'name'>,
): Extract<VersionSwitchFacet, { kind: K }> {
  const isIt = (found: VersionSwitchFacet): found is Extract<VersionSwitchFacet, { kind: K }> =>
    found.kind === kind;
  return versionSwitch && isIt(versionSwitch)
    ? versionSwitch
    : refuseFor({ name }, `version switches of type "${kind}"`);
}

/** The way to move the primary that the plan has found. @throws SYSTEM_REFUSED */
export function switchoverBy<K extends Switchover['kind']>(
  kind: K,
  { switchover, name }: Pick<DataSystem, 'switchover' | 'name'>,
): Extract<Switchover, { kind: K }> {
  const isIt = (found: Switchover): found is Extract<Switchover, { kind: K }> => found.kind === kind;
  return switchover && isIt(switchover) ? switchover : refuseFor({ name }, `switchovers of type "${kind}"`);
}

function refuseFor({ name }: Pick<DataSystem, 'name'>, what: string): never {
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${name} does not support ${what}`,
    'This step is not available for this system. Create a new plan.',
  );
}
