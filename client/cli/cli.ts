import { styleText } from 'node:util';
import type { Command } from 'commander';
import { aligned } from '../../core/format.js';
import { hideUrlTokens } from '../../core/hooks/hide-urls.js';
import { connectEmbedded } from '../../embedded/connect.js';
import type { RollgateClient } from '../rollgate-client.js';
import type { ConnectEmbedded } from '../session.js';

/*
 * The infrastructure that all commands share: output helpers, interrupt handling, and wrappers that turn the
 * body of a command into a Commander action. `program.ts` assembles the commands.
 */

/** The global options, client and output helpers for one execution of a command. */
export interface Invocation extends GlobalOptions {
  readonly context: CliContext;
  readonly client: RollgateClient;
  /**
   * The paths of the plugin modules. Commands load them only when needed, so that a broken plugin does not
   * prevent an operator from monitoring a run.
   */
  readonly plugins: readonly string[];
  /** Colors text for standard output. */
  readonly paint: Paint;
  /** Prints a result to standard output: `value` in the JSON output formats, and `text` otherwise. */
  data(value: unknown, text: string): void;
  /** Writes a line of text to standard output. */
  print(line: string): void;
  /** Prints items as a table, as a JSON array, or as one JSON document per line. */
  table<T>(items: readonly T[], head: readonly string[], row: (item: T) => readonly string[]): void;
  /** Writes a value to standard output as one line of JSON. */
  jsonLine(value: unknown): void;
  /** Writes a progress message or warning to standard error. */
  log(line: string): void;
}

/** Wraps the body of a command as a Commander action. The body returns the exit code. */
type Action = <A extends unknown[]>(
  body: (invocation: Invocation, ...args: A) => Promise<number>,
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

  function createInvocation(): Invocation {
    const globals = program.opts<GlobalOptions>();
    const log = (line: string): void => void context.stderr.write(`${line}\n`);
    client = context.createClient(
      {
        taskQueue: globals.taskQueue,
        codec: globals.codec,
        signingKey: globals.signingKey,
      },
      () => connectEmbedded(globals, { ...context, log }),
    );
    const print = (line: string): void => void context.stdout.write(`${line}\n`);
    const jsonLine = (value: unknown): void => print(JSON.stringify(value, hideUrlTokens));
    const data: Invocation['data'] = (value, text) => {
      if (globals.output === 'ndjson') jsonLine(value);
      else print(globals.output === 'json' ? JSON.stringify(value, hideUrlTokens, 2) : text);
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
      log,
    };
  }

  const gracefulAction: Action =
    (body) =>
    async (...args) => {
      exitCode = await body(createInvocation(), ...args);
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

type OutputStream = NodeJS.WritableStream & { readonly isTTY?: boolean; readonly columns?: number };

/** The process environment that commands use. Tests substitute a fake. */
export interface CliContext {
  readonly stdout: OutputStream;
  readonly stderr: OutputStream;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** This signal is aborted on SIGINT or SIGTERM, or when the reader closes standard output. */
  readonly signal: AbortSignal;
  createClient(
    options: Pick<GlobalOptions, 'taskQueue' | 'codec' | 'signingKey'>,
    connectEmbedded: ConnectEmbedded,
  ): RollgateClient;
  /** Prompts for a line of input. It is undefined if standard input is not a terminal. */
  readonly ask?: (question: string, signal?: AbortSignal) => Promise<string>;
}

export const outputFormats = ['text', 'json', 'ndjson'] as const;
export type OutputFormat = (typeof outputFormats)[number];

interface GlobalOptions {
  readonly output: OutputFormat;
  readonly taskQueue: string;
  readonly plugin?: readonly string[];
  readonly codec?: string;
  readonly embedded?: boolean;
  readonly signingKey?: string;
}

type Format = Parameters<typeof styleText>[0];
export type Paint = (format: Format, text: string) => string;

/**
 * Returns a function that colors text if the stream is a terminal and `NO_COLOR` is not set
 * (https://no-color.org).
 */
export function paintFor(stream: OutputStream, env: CliContext['env']): Paint {
  const useColor = stream.isTTY === true && (env.NO_COLOR ?? '') === '';
  return useColor ? (format, text) => styleText(format, text, { validateStream: false }) : plain;
}

export const plain: Paint = (_, text) => text;

/** Waits for the promise, but rejects with {@link Interrupted} as soon as the signal is aborted. */
async function untilInterrupted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  let stop = (): void => undefined;
  const interrupted = new Promise<never>((_, reject) => {
    stop = () => reject(new Interrupted());
    if (signal.aborted) stop();
    else signal.addEventListener('abort', stop, { once: true });
  });
  try {
    return await Promise.race([promise, interrupted]);
  } finally {
    signal.removeEventListener('abort', stop);
  }
}

/** Reports that a command was interrupted, for example by Ctrl-C or a service manager. */
export class Interrupted extends Error {
  override readonly name = 'Interrupted';
  constructor(
    /** Tells the user what continues in the background and how to monitor it. */
    readonly remedy = 'Interrupting this command does not stop a run that is in progress.',
  ) {
    super('interrupted');
  }
}
