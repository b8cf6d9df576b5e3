import type { ChildProcess } from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import { appendFileSync, readdirSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { basename } from 'node:path';
import timers from 'node:timers/promises';
import type { Context } from '@temporalio/activity';
import type { WorkerInterceptors } from '@temporalio/worker';
import { Client, type QueryConfig } from 'pg';
import { effectInProgress } from '../../../activities/index.js';
import { loadScript } from '../../../adapters/shell/load-script.js';
import { scriptChannel, type ScriptRun } from '../../../adapters/shell/scripts.js';
import { inCheckout } from '../../checkout.js';
import type { Span } from './spans.js';

const now = (): number => performance.timeOrigin + performance.now();

/**
 * Instruments this worker for the trace benchmark. Records every activity and, within mutating activities,
 * every request, process and wait. Spans are buffered until the activity ends, because writing each one would
 * distort the timings.
 */
export async function recordTrace(file: string): Promise<WorkerInterceptors> {
  const spans: Span[] = [];
  const startSpan: StartSpan = (kind, where, label) => {
    const from = now();
    const isOfInterest = kind === 'activity' || kind === 'step' || effectInProgress() !== undefined;
    return () => {
      if (isOfInterest) spans.push({ kind, where, what: label(), from, to: now() });
    };
  };
  watchSessions(startSpan);
  watchHttp(startSpan);
  watchProcesses(startSpan);
  await watchWaits(startSpan);
  return {
    activity: [
      (context) => ({
        inbound: {
          execute(input, next) {
            const end = startSpan('activity', '', () => context.info.activityType);
            const endStep = watchSteps(startSpan, context);
            return next(input).finally(() => {
              endStep();
              end();
              const lines = spans.splice(0).map((span) => `${JSON.stringify(span)}\n`);
              appendFileSync(file, lines.join(''));
            });
          },
        },
      }),
    ],
  };
}

/** Starts a span and returns the function that ends it. The label is evaluated when the span ends. */
type StartSpan = (kind: Span['kind'], where: string, label: () => string) => () => void;

/** Wraps a method in a span. The method must return a promise or take a callback as its last argument. */
function traceMethod<T extends object>(
  target: T,
  name: keyof T,
  startSpan: (self: T, args: unknown[]) => () => void,
): void {
  const original = target[name] as (...args: unknown[]) => unknown;
  function traced(this: T, ...args: unknown[]): unknown {
    const end = startSpan(this, args);
    const last = args.at(-1);
    if (typeof last === 'function') {
      args[args.length - 1] = (...result: unknown[]): void => {
        end();
        Reflect.apply(last, undefined, result);
      };
    }
    const result = original.apply(this, args);
    if (result instanceof Promise) result.then(end, end);
    return result;
  }
  Object.assign(target, { [name]: traced });
}

function watchSessions(startSpan: StartSpan): void {
  const addressOf = ({ host, port }: Client): string => `${host}:${port}`;
  traceMethod(Client.prototype, 'connect', (client) =>
    startSpan('request', addressOf(client), () => 'log in'),
  );
  traceMethod(Client.prototype, 'query', (client, [query]) =>
    startSpan('request', addressOf(client), () =>
      typeof query === 'string' ? query : (query as QueryConfig).text,
    ),
  );
}

/** https://github.com/nodejs/undici/blob/v6.21.3/docs/docs/api/DiagnosticsChannel.md */
function watchHttp(startSpan: StartSpan): void {
  interface Message {
    readonly request: { readonly origin: string; readonly method: string; readonly path: string };
  }
  const ends = new WeakMap<object, () => void>();
  subscribe('undici:request:create', (message) => {
    const { request } = message as Message;
    ends.set(
      request,
      startSpan('request', new URL(request.origin).host, () => `${request.method} ${request.path}`),
    );
  });
  for (const name of ['trailers', 'error'])
    subscribe(`undici:request:${name}`, (message) => ends.get((message as Message).request)?.());
}

/** Traces local child processes and remote scripts. */
function watchProcesses(startSpan: StartSpan): void {
  const files = readdirSync(inCheckout('dist'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.sh'))
    .map((path) => ({ name: basename(path), text: loadScript(import.meta.url, inCheckout(`dist/${path}`)) }))
    .sort((a, b) => b.text.length - a.text.length);
  const describeScript = (script: string, args: readonly string[]): string =>
    [
      files.find(({ text }) => script.endsWith(text))?.name ?? script.split('\n').at(-1),
      // Omit fencing tokens and process IDs, which differ between calls.
      ...args.filter((word) => !/^(\d*|rollgate)$/.test(word)).map((word) => basename(word)),
    ].join(' ');
  subscribe('child_process', (message) => {
    const { process: child } = message as { process: ChildProcess };
    const describeCommand = (): string => {
      const [, option, script = '', ...args] = child.spawnargs;
      return option === '-c' || option === '-uc'
        ? describeScript(script, args)
        : child.spawnargs.map((word) => basename(word)).join(' ');
    };
    child.once('exit', startSpan('process', 'worker', describeCommand));
  });
  const ends = new WeakMap<object, () => void>();
  subscribe(`tracing:${scriptChannel}:start`, (message) => {
    const run = message as ScriptRun;
    const where = run.at.kind === 'ssh' ? run.at.destination.replace(/.*@/, '') : 'worker';
    ends.set(
      run,
      startSpan('process', where, () => describeScript(run.script, run.args)),
    );
  });
  subscribe(`tracing:${scriptChannel}:asyncStart`, (run) => ends.get(run as ScriptRun)?.());
}

async function watchWaits(startSpan: StartSpan): Promise<void> {
  traceMethod(timers, 'setTimeout', (_, [ms]) =>
    startSpan('wait', 'worker', () => `sleep ${Math.round(Number(ms))} ms`),
  );
  syncBuiltinESMExports();
  const handle = await open(import.meta.filename);
  traceMethod(Object.getPrototypeOf(handle) as FileHandle, 'sync', () =>
    startSpan('wait', 'worker', () => 'fsync'),
  );
  await handle.close();
}

/** Traces the steps that an activity reports in heartbeats. Returns a function that ends the last step. */
function watchSteps(startSpan: StartSpan, context: Context): () => void {
  const heartbeat = context.heartbeat.bind(context);
  let step = { label: '', end: (): void => undefined };
  const watched = (details?: unknown): void => {
    const { kind, node = '' } = (details ?? {}) as { kind?: string; node?: string };
    if (kind !== undefined && step.label !== `${kind} ${node}`) {
      step.end();
      step = { label: `${kind} ${node}`, end: startSpan('step', node, () => kind) };
    }
    heartbeat(details);
  };
  Object.defineProperty(context, 'heartbeat', { value: watched, writable: true });
  return () => step.end();
}
