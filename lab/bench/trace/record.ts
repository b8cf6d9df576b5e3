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
import { program } from '../../../shell/load-script.js';
import { scriptChannel, type ScriptRun } from '../../../shell/scripts.js';
import { inCheckout } from '../../checkout.js';
import type { Span } from './spans.js';

const now = (): number => performance.timeOrigin + performance.now();

/**
 * Note each activity of this worker and, inside of those that change something, each request, process and wait. They are kept in
 * memory until their activity ends: a write for each would show in what is measured.
 */
export async function recordTrace(file: string): Promise<WorkerInterceptors> {
  const spans: Span[] = [];
  const begin: Begin = (kind, where, what) => {
    const from = now();
    const isOfInterest = kind === 'activity' || kind === 'step' || effectInProgress() !== undefined;
    return () => {
      if (isOfInterest) spans.push({ kind, where, what: what(), from, to: now() });
    };
  };
  watchSessions(begin);
  watchHttp(begin);
  watchPrograms(begin);
  await watchWaits(begin);
  return {
    activity: [
      (context) => ({
        inbound: {
          execute(input, next) {
            const end = begin('activity', '', () => context.info.activityType);
            const endStep = watchSteps(begin, context);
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

/** @param what is asked at the end. @returns what ends it */
type Begin = (kind: Span['kind'], where: string, what: () => string) => () => void;

/** Wrap a method that answers with a promise, or calls its last argument. */
function around<T extends object>(
  of: T,
  name: keyof T,
  begin: (self: T, args: unknown[]) => () => void,
): void {
  const original = of[name] as (...args: unknown[]) => unknown;
  function traced(this: T, ...args: unknown[]): unknown {
    const end = begin(this, args);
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
  Object.assign(of, { [name]: traced });
}

function watchSessions(begin: Begin): void {
  const placeOf = ({ host, port }: Client): string => `${host}:${port}`;
  around(Client.prototype, 'connect', (client) => begin('request', placeOf(client), () => 'log in'));
  around(Client.prototype, 'query', (client, [query]) =>
    begin('request', placeOf(client), () =>
      typeof query === 'string' ? query : (query as QueryConfig).text,
    ),
  );
}

/** https://github.com/nodejs/undici/blob/v6.21.3/docs/docs/api/DiagnosticsChannel.md */
function watchHttp(begin: Begin): void {
  interface Message {
    readonly request: { readonly origin: string; readonly method: string; readonly path: string };
  }
  const ends = new WeakMap<object, () => void>();
  subscribe('undici:request:create', (message) => {
    const { request } = message as Message;
    ends.set(
      request,
      begin('request', new URL(request.origin).host, () => `${request.method} ${request.path}`),
    );
  });
  for (const name of ['trailers', 'error'])
    subscribe(`undici:request:${name}`, (message) => ends.get((message as Message).request)?.());
}

/** Processes of this machine, and scripts on others. */
function watchPrograms(begin: Begin): void {
  const files = readdirSync(inCheckout('dist'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.sh'))
    .map((path) => ({ name: basename(path), text: program(import.meta.url, inCheckout(`dist/${path}`)) }))
    .sort((a, b) => b.text.length - a.text.length);
  const called = (script: string, args: readonly string[]): string =>
    [
      files.find(({ text }) => script.endsWith(text))?.name ?? script.split('\n').at(-1),
      // Tokens and numbers of processes differ from call to call.
      ...args.filter((word) => !/^(\d*|rollgate)$/.test(word)).map((word) => basename(word)),
    ].join(' ');
  subscribe('child_process', (message) => {
    const { process: child } = message as { process: ChildProcess };
    const words = (): string => {
      const [, option, script = '', ...args] = child.spawnargs;
      return option === '-c' ? called(script, args) : child.spawnargs.map((word) => basename(word)).join(' ');
    };
    child.once('exit', begin('process', 'worker', words));
  });
  const ends = new WeakMap<object, () => void>();
  subscribe(`tracing:${scriptChannel}:start`, (message) => {
    const run = message as ScriptRun;
    const where = run.at.kind === 'ssh' ? run.at.destination.replace(/.*@/, '') : 'worker';
    ends.set(
      run,
      begin('process', where, () => called(run.script, run.args)),
    );
  });
  subscribe(`tracing:${scriptChannel}:asyncStart`, (run) => ends.get(run as ScriptRun)?.());
}

async function watchWaits(begin: Begin): Promise<void> {
  around(timers, 'setTimeout', (_, [ms]) =>
    begin('wait', 'worker', () => `sleep ${Math.round(Number(ms))} ms`),
  );
  syncBuiltinESMExports();
  const handle = await open(import.meta.filename);
  around(Object.getPrototypeOf(handle) as FileHandle, 'sync', () => begin('wait', 'worker', () => 'fsync'));
  await handle.close();
}

/** An effect tells each of its steps as an alive sign. @returns what ends the last one */
function watchSteps(begin: Begin, context: Context): () => void {
  const heartbeat = context.heartbeat.bind(context);
  let step = { told: '', end: (): void => undefined };
  const watched = (details?: unknown): void => {
    const { kind, node = '' } = (details ?? {}) as { kind?: string; node?: string };
    if (kind !== undefined && step.told !== `${kind} ${node}`) {
      step.end();
      step = { told: `${kind} ${node}`, end: begin('step', node, () => kind) };
    }
    heartbeat(details);
  };
  Object.defineProperty(context, 'heartbeat', { value: watched, writable: true });
  return () => step.end();
}
