import { AsyncLocalStorage } from 'node:async_hooks';
import { ApplicationFailure, CancelledFailure, Context } from '@temporalio/activity';
import type { Identities } from '../core/identity.js';
import {
  type Activities,
  type ClusterSpec,
  type DataSystem,
  type EffectContext,
  type Holder,
  type HostLookup,
  messageOf,
  type NotAfter,
  type ProbeRunner,
  RollgateError,
  type Router,
  type RunState,
  type SecretResolver,
  type Switchover,
  type VersionSwitchFacet,
} from '../core/index.js';
import { poll, sleep as delay } from '../adapters/util/poll.js';
import { requireOpenWindow, type UnchangedChecks } from './not-after.js';
import { checkRevocation } from './revocation.js';
import { startHeartbeats } from './heartbeats.js';
import { createProgressReporter } from './progress.js';
import type { CheckedActivities } from '../core/run/all-activities.js';

/* An effect is the body of an activity, written as a plain function of its input and an `EffectContext`. */

const inProgress = new AsyncLocalStorage<EffectContext>();

/**
 * Returns the context with the current fencing token, or `undefined` outside an activity that makes changes.
 */
export const effectInProgress = (): EffectContext | undefined => inProgress.getStore();

/**
 * Runs an effect with the attempt's scheduling time as its fencing token, so that its changes are rejected
 * once a newer attempt has started.
 */
const fencedEffect = <T>(
  input: RunReference,
  secrets: SecretResolver,
  run: (ctx: EffectContext) => Promise<T>,
): Promise<T> =>
  effect(input, secrets, (ctx) =>
    withToken({ ...ctx, token: Context.current().info.currentAttemptScheduledTimestampMs }, run),
  );

/**
 * Applies the fencing token to every change that `run` makes, including in code that does not receive `ctx`.
 * @throws EFFECT_OVERTAKEN once a host has rejected the token, even if `run` took that error for an unreachable node.
 */
export async function withToken<T>(
  ctx: EffectContext & { readonly token: number },
  run: (ctx: EffectContext) => Promise<T>,
): Promise<T> {
  const rejection = new AbortController();
  const fenced: EffectContext = {
    ...ctx,
    signal: AbortSignal.any([ctx.signal, rejection.signal]),
    onSuperseded: (error) => rejection.abort(error),
  };
  try {
    return await inProgress.run(fenced, () => run(fenced));
  } finally {
    rejection.signal.throwIfAborted();
  }
}

export async function effect<T>(
  { runId, identities }: RunReference,
  secrets: SecretResolver,
  run: (ctx: EffectContext) => Promise<T>,
  heartbeatEveryMs?: number,
): Promise<T> {
  const context = Context.current();
  const heartbeats = startHeartbeats(context, heartbeatEveryMs);
  const revocation = new AbortController();
  try {
    const { scheduledTimestampMs: firstScheduledAt, currentAttemptScheduledTimestampMs: scheduledAt } =
      context.info;
    const { workflowExecution, namespace } = context.info;
    const result = await run({
      runId,
      identities,
      ...(workflowExecution && { execution: { ...workflowExecution, namespace } }),
      warn: (message) => void context.log.warn(secrets.redact(message)),
      spentMs: Math.max(0, scheduledAt - firstScheduledAt),
      clockAheadMs: Date.now() - scheduledAt,
      resumed: context.info.heartbeatDetails as unknown,
      signal: AbortSignal.any([context.cancellationSignal, revocation.signal]),
      onRevoked: (error) => revocation.abort(error),
      heartbeat: heartbeats.report,
      progress: createProgressReporter(context, heartbeats.setProgress),
    });
    revocation.signal.throwIfAborted();
    return result;
  } catch (error) {
    heartbeats.flush();
    throw toFailure(revocation.signal.reason ?? error, secrets);
  } finally {
    heartbeats.stop();
  }
}

interface RunReference {
  readonly runId: string;
  /**
   * The host and server identities that the run has recorded, to detect an address that now leads elsewhere.
   */
  readonly identities?: Identities | undefined;
}
type AnyInput = RunReference & NotAfter & Parameters<typeof checkRevocation>[1];
type AnyEffect = (input: AnyInput, ctx: EffectContext) => Promise<unknown>;
type Effects<A> = {
  readonly [K in keyof A]: A[K] extends (input: infer I) => infer R
    ? (input: I, ctx: EffectContext) => R
    : never;
};

type Implemented<A, E> = Pick<A, keyof E & keyof A>;
type WrapperDeps = Pick<ActivityDependencies, 'secrets' | 'system' | 'router' | 'host'>;

const asActivities = <A, E>(
  deps: WrapperDeps,
  run: typeof effect,
  effects: E,
  unchanged?: UnchangedChecks,
): Implemented<A, E> =>
  Object.fromEntries(
    Object.entries(effects as Readonly<Record<string, AnyEffect>>).map(([name, body]) => [
      name,
      (input: AnyInput) =>
        run(input, deps.secrets, async (ctx) => {
          await checkRevocation(deps.host, input, ctx);
          // This throws if the step's maintenance window (`input.notAfter`) closed while the task was queued.
          await requireOpenWindow(deps, input, ctx, unchanged);
          return body(input, ctx);
        }),
    ]),
  ) as Implemented<A, E>;

/** Creates activities without a fencing token, for effects that are read-only or safe to run concurrently. */
export const reading = <E extends Partial<Effects<Activities>>>(deps: WrapperDeps, effects: E) =>
  asActivities<Activities, E>(deps, effect, effects);

/** Creates activities with a fencing token. Each must declare its preflight checks in `preflight.ts`. */
export const changing = <E extends Partial<Effects<CheckedActivities>>>(
  deps: WrapperDeps,
  effects: E,
  unchanged?: UnchangedChecks,
) => asActivities<CheckedActivities, E>(deps, fencedEffect, effects, unchanged);

/**
 * Converts an error to a Temporal failure with secrets redacted. Its type is the error code, and its details
 * are `[{ remedy }]`. Setting `final` prevents retries regardless of the code.
 */
export function toFailure(
  error: unknown,
  secrets: SecretResolver,
  { final = false }: { final?: boolean } = {},
): Error {
  if (error instanceof CancelledFailure || error instanceof ApplicationFailure) return error;
  const printable = (text: string): string => shortened(secrets.redact(text));
  if (error instanceof RollgateError) {
    return ApplicationFailure.create({
      type: error.code,
      message: printable(error.message),
      nonRetryable: final || !error.retryable,
      details: [{ remedy: printable(error.remedy) }],
    });
  }
  const failure = ApplicationFailure.create({
    type: 'INTERNAL',
    message: printable(messageOf(error)),
    details: [{ remedy: 'Check the worker log for details. Then retry the step or roll back.' }],
  });
  if (error instanceof Error && error.stack) failure.stack = printable(error.stack);
  return failure;
}

/** An error can name every table of a database, and the run state keeps several copies of its text. */
const maxErrorLength = 20_000;

const shortened = (text: string): string =>
  text.length > maxErrorLength
    ? `${text.slice(0, maxErrorLength)} … (${text.length - maxErrorLength} more characters)`
    : text;

/** Temporal records an activity as canceled only if it throws `CancelledFailure`. */
function rethrowAsCanceled(error: unknown, signal: AbortSignal | undefined): never {
  const isAbort = signal?.aborted && error instanceof Error && error.name === 'AbortError';
  throw isAbort ? new CancelledFailure('the activity was canceled while waiting') : error;
}

export const sleep = (ms: number, signal: AbortSignal): Promise<void> =>
  delay(ms, signal).catch((error: unknown) => rethrowAsCanceled(error, signal));

/** Like {@link poll}, but throws `CancelledFailure`, and replaces the heartbeat details only if `details` is set. */
export const pollInActivity: typeof poll = (observe, isDone, options, ctx) =>
  poll(observe, isDone, options, options.details ? ctx : { signal: ctx?.signal }).catch((error: unknown) =>
    rethrowAsCanceled(error, ctx?.signal),
  );

export interface ActivityDependencies {
  readonly system: (cluster: ClusterSpec) => DataSystem;
  readonly host: HostLookup;
  readonly router: (cluster: ClusterSpec) => Router;
  readonly probe: ProbeRunner;
  readonly secrets: SecretResolver;
  /** The ID of the Temporal namespace that schedules the activities. */
  readonly temporal: string;
  readonly lacksInventory?: boolean;
  /** Absent where no Temporal server runs the activities. */
  readonly workflows?: {
    ownId(): string;
    /** The workflow ID of the lock's run, if that run is still open and is not the caller's own. */
    otherRunning(lock: Holder): Promise<string | undefined>;
  };
  /** Lists the backup workers that can take over a switchover. Absent if there are none. */
  readonly standBys?: () => Promise<readonly string[]>;
  /** Returns the path for a run's backup, in an existing directory. `name` must be a single word. */
  readonly backupFile: (runId: string, name: string) => Promise<string>;
  /** Writes a run's summary and report, and returns their directory. */
  readonly writeArtifacts: (state: RunState) => Promise<{ directory: string }>;
  /** Adds files that only the worker's user can read to the report of a run. */
  readonly writePrivateFiles: (
    runId: string,
    contents: Readonly<Record<string, string>>,
  ) => Promise<{ directory: string }>;
}

type Facet =
  | 'backup'
  | 'backupTool'
  | 'consumers'
  | 'safety'
  | 'membership'
  | 'formation'
  | 'migration'
  | 'standbyStart'
  | 'growth'
  | 'seeding'
  | 'storage'
  | 'inPlace'
  | 'rehearsal';

export function requireFacet<F extends Facet>(system: DataSystem, facet: F): NonNullable<DataSystem[F]> {
  return system[facet] ?? throwUnsupported(system, `the "${facet}" capability`);
}

export function requireVersionSwitch<K extends VersionSwitchFacet['kind']>(
  kind: K,
  { versionSwitch, name }: Pick<DataSystem, 'versionSwitch' | 'name'>,
): Extract<VersionSwitchFacet, { kind: K }> {
  const hasKind = (facet: VersionSwitchFacet): facet is Extract<VersionSwitchFacet, { kind: K }> =>
    facet.kind === kind;
  return versionSwitch && hasKind(versionSwitch)
    ? versionSwitch
    : throwUnsupported({ name }, `version switches of type "${kind}"`);
}

export function requireSwitchover<K extends Switchover['kind']>(
  kind: K,
  { switchover, name }: Pick<DataSystem, 'switchover' | 'name'>,
): Extract<Switchover, { kind: K }> {
  const hasKind = (facet: Switchover): facet is Extract<Switchover, { kind: K }> => facet.kind === kind;
  return switchover && hasKind(switchover)
    ? switchover
    : throwUnsupported({ name }, `switchovers of type "${kind}"`);
}

function throwUnsupported({ name }: Pick<DataSystem, 'name'>, feature: string): never {
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${name} does not support ${feature}`,
    'This step is not available for this system. Create a new plan.',
  );
}
