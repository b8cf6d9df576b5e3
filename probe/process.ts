import { setMaxListeners } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { type Logger, pino } from 'pino';
import {
  type DataSystem,
  messageOf,
  type ProbeFacet,
  type ProbeKey,
  RollgateError,
  type SecretResolver,
} from '../core/index.js';
import { sleep } from '../util/poll.js';
import {
  anchoredClock,
  type AttemptOutcome,
  beatEvery,
  type ClientLoop,
  openBeat,
  readBeat,
  runClient,
  type Stage,
} from './client.js';
import { type ProbeConfig, type ProbeLayout, probeLayoutAt, readConfig } from './files.js';
import { registerOf } from './groups.js';
import { type Journal, openJournal, type Saw } from './journal.js';
import { claimSession } from './sessions.js';

interface ProbeProcess {
  /** Path of the `config.json` that the runner wrote. */
  readonly config: string;
  readonly system: (name: string) => Pick<DataSystem, 'probe'>;
  readonly secrets: Pick<SecretResolver, 'redact'>;
  /** Told to stop by a signal. */
  readonly stop: AbortSignal;
}

/** How long the clients may take to close after their journals are complete, ms. */
const closingGrace = 100;

/**
 * The probe's process: writers and a reader for each group, until it is told to stop (by the signal or the stop file), its
 * lease runs out, or its directory is removed.
 * @returns the exit code
 */
export async function runProbe({ config: path, system, secrets, stop }: ProbeProcess): Promise<number> {
  const layout = probeLayoutAt(dirname(path));
  const log = pino(
    { name: 'rollgate-probe', hooks: { streamWrite: (line) => secrets.redact(line) } },
    pino.destination({ dest: 2, sync: true }),
  );
  try {
    const config = await readConfig(layout);
    const { probe } = system(config.cluster.system);
    if (!probe) throw new Error(`system ${config.cluster.system} does not support the write probe`);
    const session = await claimSession(layout, config.timeout);
    if (session === undefined) {
      log.info('another probe process is already running for this run');
      return 0;
    }
    await refuseLostJournals(layout, session, config.writers);
    await runSession({ layout, config, probe, session, stop, log });
    return 0;
  } catch (error) {
    log.fatal({ reason: messageOf(error) }, 'probe failed');
    return 1;
  }
}

interface SessionRun {
  readonly layout: ProbeLayout;
  readonly config: ProbeConfig;
  readonly probe: ProbeFacet;
  readonly session: number;
  readonly stop: AbortSignal;
  readonly log: Logger;
}

async function runSession({ layout, config, probe, session, stop, log }: SessionRun): Promise<void> {
  const { runId, cluster, also, writers, groups, interval, timeout } = config;
  const now = anchoredClock();
  const journals: Journal[] = [];
  const open = (path: string): Journal => {
    const journal = openJournal(path, session, now());
    journals.push(journal);
    return journal;
  };
  const writing = Array.from({ length: writers }, (_, writer) => open(layout.writer(writer)));
  const reading = layout.readers(config).map(open);

  const registers = await probe.registers?.(cluster);
  if (registers !== undefined && registers % reading.length !== 0) {
    throw new Error(
      `the ${cluster.system} probe has ${registers} registers (keys used to check linearizability), but the count must be a multiple of the number of replication groups (${reading.length})`,
    );
  }
  /** The groups, by their number, that have not acknowledged a write in this session. */
  const silent = new Set(reading.keys());
  let stage: Stage = 'opens';
  const beat = openBeat(layout, session);
  beat.write(stage, now());
  const over = new AbortController();
  const end = (why: string): void => {
    if (!over.signal.aborted) log.info({ why }, 'probe stopping');
    over.abort();
  };
  const timer = setInterval(() => {
    beat.write(stage, now());
    const why = reasonToStop(layout);
    if (why !== undefined) end(why);
  }, beatEvery);
  const stopped = (): void => end('received a stop signal');
  stop.addEventListener('abort', stopped, { once: true });
  const early = stop.aborted ? 'received a stop signal' : reasonToStop(layout);
  if (early !== undefined) end(early);
  log.info({ session, pid: process.pid, writers, interval }, 'probe started');

  const client = (
    name: string,
    journal: Journal,
    number: number,
  ): Omit<ClientLoop, 'attempt' | 'acknowledged'> => {
    const group = groups?.[number % groups.length];
    return {
      name,
      journal,
      now,
      interval,
      timeout,
      log: log.child({ group }),
      stop: over.signal,
      connect: () => probe.connect(cluster, { name: `probe ${name}`, also, group }),
    };
  };
  const writes = writing.map((journal, writer) =>
    runClient({
      ...client(`writer-${writer}`, journal, writer),
      attempt: (connected, seq) => connected.write({ runId, writer, seq }, timeout),
      acknowledged: () => {
        silent.delete(writer % reading.length);
        if (stage !== 'opens' || silent.size > 0) return;
        stage = 'works';
        beat.write(stage, now());
      },
    }),
  );
  const reads = reading.map((journal, reader) =>
    runClient({
      ...client(groups ? `reader-${reader}` : 'reader', journal, reader),
      attempt: async (connected, seq): Promise<AttemptOutcome> => {
        if (registers === undefined) {
          await connected.read(timeout, 0);
          return { kind: 'acknowledged' };
        }
        const seen = await connected.read(timeout, registerOf(reader, seq, reading.length, registers));
        return { kind: 'acknowledged', saw: sawOf(seen, runId) };
      },
      acknowledged: () => undefined,
    }),
  );
  const loops = [...writes, ...reads];
  // Every client listens to it while it pauses.
  setMaxListeners(loops.length + 1, over.signal);
  // When one client cannot go on (its journal cannot be written), the others end in order.
  for (const loop of loops) loop.catch((error: unknown) => end(messageOf(error)));
  const results = await Promise.allSettled(loops);
  clearInterval(timer);
  stop.removeEventListener('abort', stopped);
  const failed = results.find((result) => result.status === 'rejected');
  if (failed) throw failed.reason;
  beat.write('ended', now());
  beat.close();
  for (const journal of journals) journal.close();
  log.info('probe stopped');
  await sleep(closingGrace);
}

/** What another run has left in a register was there before this one began. */
const sawOf = (seen: ProbeKey | undefined, runId: string): Saw =>
  seen?.runId === runId ? `${seen.writer}:${seen.seq}` : '-';

function reasonToStop(layout: ProbeLayout): string | undefined {
  if (existsSync(layout.stop)) return 'found the stop file';
  try {
    // The lease goes with the directory; whoever removes either wants no probe.
    return Number(readFileSync(layout.lease, 'utf8')) > Date.now() ? undefined : 'the probe lease expired';
  } catch (error) {
    return `could not read the lease file that keeps the probe running: ${messageOf(error)}`;
  }
}

/** Numbers must not start again at 1: keys of the earlier sessions are in the cluster. */
async function refuseLostJournals(layout: ProbeLayout, session: number, writers: number): Promise<void> {
  const journals = Array.from({ length: writers }, (_, writer) => layout.writer(writer));
  const absent = journals.filter((path) => !existsSync(path));
  if (absent.length === 0) return;
  for (let earlier = 1; earlier < session; earlier++) {
    if (!(await readBeat(layout, earlier))) continue;
    throw new RollgateError(
      'PROBE_FAILED',
      `journal files from probe session ${earlier} are missing: ${absent.join(', ')}`,
      'Start a new run. rollgate can no longer check this run for lost writes.',
    );
  }
}

/** Aborted at the first SIGTERM or SIGINT. The terminal of whoever started the probe may go away. */
export function stopSignal(): AbortSignal {
  const controller = new AbortController();
  for (const name of ['SIGTERM', 'SIGINT'] as const) process.on(name, () => controller.abort());
  process.on('SIGHUP', () => undefined);
  return controller.signal;
}
