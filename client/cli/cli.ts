import { userInfo } from 'node:os';
import { styleText } from 'node:util';
import type { Command } from 'commander';
import { aligned } from '../../core/format.js';
import type { RollgateClient } from '../rollgate-client.js';

/** What a command works with. */
export interface Invocation extends GlobalOptions {
  readonly context: CliContext;
  readonly client: RollgateClient;
  /** Their modules; loaded by what needs them alone, so that a broken one keeps nobody from looking at a run. */
  readonly plugins: readonly string[];
  /** For stdout. */
  readonly paint: Paint;
  /** Data: as JSON where JSON was asked for, otherwise the text. */
  data(value: unknown, text: string): void;
  /** Writes a line of text to standard output. */
  print(line: string): void;
  /** Prints items as a table, as a JSON array, or as one JSON document per line. */
  table<T>(items: readonly T[], head: readonly string[], row: (item: T) => readonly string[]): void;
  /** One JSON document on a line of its own. */
  jsonLine(value: unknown): void;
  /** For people, on stderr. */
  log(line: string): void;
}

/** Wraps the body of a command as a Commander action. The body returns the exit code. */
type Action = <A extends unknown[]>(
  body: (run: Invocation, ...args: A) => Promise<number>,
) => (...args: A) => Promise<void>;

export interface Cli {
  /** Creates an action that exits immediately on an interrupt. */
  readonly action: Action;
  /** Creates an action whose body handles interrupts itself, using `context.signal`. */
  readonly gracefulAction: Action;
  exitCode(): number;
  close(): Promise<void>;
}

export function createCli(context: CliContext, program: Command): Cli {
  let exitCode = 0;
  let client: RollgateClient | undefined;

  function invocation(): Invocation {
    const globals = program.opts<GlobalOptions>();
    client = context.createClient({ taskQueue: globals.taskQueue, codec: globals.codec });
    const print = (line: string): void => void context.stdout.write(`${line}\n`);
    const jsonLine = (value: unknown): void => print(JSON.stringify(value));
    const data: Invocation['data'] = (value, text) => {
      if (globals.output === 'ndjson') jsonLine(value);
      else print(globals.output === 'json' ? JSON.stringify(value, undefined, 2) : text);
    };
    return {
      ...globals,
      context,
      client,
      plugins: globals.plugin ?? [],
      paint: paintFor(context.stdout, context.env),
      data,
      print,
      table: (items, head, row) => {
        if (globals.output === 'ndjson') for (const item of items) jsonLine(item);
        else data(items, aligned([head, ...items.map(row)]).join('\n'));
      },
      jsonLine,
      log: (line) => void context.stderr.write(`${line}\n`),
    };
  }

  const gracefulAction: Action =
    (body) =>
    async (...args) => {
      exitCode = await body(invocation(), ...args);
    };

  return {
    action: (body) => gracefulAction((...args) => untilInterrupted(body(...args), context.signal)),
    gracefulAction,
    exitCode: () => exitCode,
    close: async () => {
      await client?.close();
    },
  };
}

/** A terminal or a pipe. */
type Sink = NodeJS.WritableStream & { readonly isTTY?: boolean; readonly columns?: number };

/** What the commands know of the world outside; tests put their own in. */
export interface CliContext {
  /** Data. */
  readonly stdout: Sink;
  /** Log and errors. */
  readonly stderr: Sink;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Aborted when the user interrupts. */
  readonly signal: AbortSignal;
  createClient(options: { readonly taskQueue: string; readonly codec?: string }): RollgateClient;
  /** Where somebody sits who can answer. */
  readonly ask?: (question: string) => Promise<string>;
}

export const outputFormats = ['text', 'json', 'ndjson'] as const;
export type OutputFormat = (typeof outputFormats)[number];

interface GlobalOptions {
  readonly output: OutputFormat;
  readonly taskQueue: string;
  readonly plugin?: readonly string[];
  readonly codec?: string;
}

type Format = Parameters<typeof styleText>[0];
export type Paint = (format: Format, text: string) => string;

/** Colour on a terminal, unless the user wants none (https://no-color.org). */
export function paintFor(sink: Sink, env: CliContext['env']): Paint {
  const wanted = sink.isTTY === true && (env.NO_COLOR ?? '') === '';
  return wanted ? (format, text) => styleText(format, text, { validateStream: false }) : plain;
}

export const plain: Paint = (_, text) => text;

/** The name of the user; a process may run under an id that has none. */
export function whoAmI(): string {
  try {
    return userInfo().username;
  } catch (error) {
    if (error instanceof Error && 'code' in error) return `uid ${process.getuid?.() ?? 'unknown'}`;
    throw error;
  }
}

/** The promise, or {@link Interrupted} as soon as the signal is aborted. */
async function untilInterrupted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  const remedy = 'Interrupting this command does not stop a run that is in progress.';
  let stop = (): void => undefined;
  const interrupted = new Promise<never>((_, reject) => {
    stop = () => reject(new Interrupted(remedy));
    if (signal.aborted) stop();
    else signal.addEventListener('abort', stop, { once: true });
  });
  try {
    return await Promise.race([promise, interrupted]);
  } finally {
    signal.removeEventListener('abort', stop);
  }
}

/** The user pressed Ctrl-C, or a service manager asked us to end. */
export class Interrupted extends Error {
  override readonly name = 'Interrupted';
  constructor(
    /** What goes on without us, and how to come back to it. */
    readonly remedy: string,
  ) {
    super('interrupted');
  }
}
