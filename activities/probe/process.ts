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
} from '../../core/index.js';
import { sleep } from '../../adapters/util/poll.js';
import {
  anchoredClock,
  type AttemptOutcome,
  heartbeatIntervalMs,
  type ClientLoop,
  openHeartbeat,
  readHeartbeat,
  runClient,
  type Stage,
} from './client.js';
import { type ProbeConfig, type ProbeLayout, probeLayoutAt, readConfig } from './files.js';
import { registerForRead } from './groups.js';
import { type Journal, openJournal, type RegisterValue } from './journal.js';
import { claimSession } from './sessions.js';
import { sampleCounters } from './throughput.js';

/*
 * The probe is independent of the worker, so it keeps measuring downtime if the worker crashes. Each lifetime
 * of the process is a session, which claims the journals, runs the clients and writes heartbeats.
 */

interface ProbeProcess {
  /** The path of the `config.json` that runner.ts wrote. */
  readonly config: string;
  readonly system: (name: string) => Pick<DataSystem, 'probe'>;
  readonly secrets: Pick<SecretResolver, 'redact'>;
  /** Aborted when the process receives a termination signal. */
  readonly stop: AbortSignal;
}

/** The time that clients get to close their connections after the journals are complete. */
const closeGraceMs = 100;

/**
 * Runs the writers and one reader per replication group until a signal or the stop file requests a stop, the
 * lease expires, or the probe's directory is removed.
 * @returns The exit code.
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
    await requireJournals(layout, session, config.writers);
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
  const open = (path: string): Journal => openJournal(path, session, now());
  const writerJournals = Array.from({ length: writers }, (_, writer) => open(layout.writer(writer)));
  const readerJournals = layout.readers(config).map(open);

  const registers = await probe.registers?.(cluster);
  if (registers !== undefined && registers % readerJournals.length !== 0) {
    throw new Error(
      `the ${cluster.system} probe has ${registers} registers (keys used to check linearizability), but the count must be a multiple of the number of replication groups (${readerJournals.length})`,
    );
  }
  /** The indexes of the groups that have not acknowledged a write in this session. */
  const pendingGroups = new Set(readerJournals.keys());
  let stage: Stage = 'opens';
  const heartbeat = openHeartbeat(layout, session);
  heartbeat.write(stage, now());
  const shutdown = new AbortController();
  const end = (reason: string): void => {
    if (!shutdown.signal.aborted) log.info({ why: reason }, 'probe stopping');
    shutdown.abort();
  };
  const timer = setInterval(() => {
    heartbeat.write(stage, now());
    const reason = reasonToStop(layout);
    if (reason !== undefined) end(reason);
  }, heartbeatIntervalMs);
  const onSignal = (): void => end('received a stop signal');
  stop.addEventListener('abort', onSignal, { once: true });
  const earlyStopReason = stop.aborted ? 'received a stop signal' : reasonToStop(layout);
  if (earlyStopReason !== undefined) end(earlyStopReason);
  log.info({ session, pid: process.pid, writers, interval }, 'probe started');

  const loopOptions = (
    name: string,
    journal: Journal,
    index: number,
  ): Omit<ClientLoop, 'attempt' | 'acknowledged'> => {
    const group = groups?.[index % groups.length];
    return {
      name,
      journal,
      now,
      interval,
      timeout,
      log: log.child({ group }),
      stop: shutdown.signal,
      connect: () => probe.connect(cluster, { name: `probe ${name}`, also, group }),
    };
  };
  let acknowledged = 0;
  const writes = writerJournals.map((journal, writer) =>
    runClient({
      ...loopOptions(`writer-${writer}`, journal, writer),
      attempt: (client, seq) => client.write({ runId, writer, seq }, timeout),
      acknowledged: () => {
        acknowledged += 1;
        pendingGroups.delete(writer % readerJournals.length);
        if (stage !== 'opens' || pendingGroups.size > 0) return;
        stage = 'works';
        heartbeat.write(stage, now());
      },
    }),
  );
  const reads = readerJournals.map((journal, reader) =>
    runClient({
      ...loopOptions(groups ? `reader-${reader}` : 'reader', journal, reader),
      attempt: async (client, seq): Promise<AttemptOutcome> => {
        if (registers === undefined) {
          await client.read(timeout, 0);
          return { kind: 'acknowledged' };
        }
        const register = registerForRead(reader, seq, readerJournals.length, registers);
        const key = await client.read(timeout, register);
        return { kind: 'acknowledged', saw: toRegisterValue(key, runId) };
      },
      acknowledged: () => undefined,
    }),
  );
  const loops = [...writes, ...reads];
  // Every client listens to this signal while it sleeps.
  setMaxListeners(loops.length + 3, shutdown.signal);
  const counter = shutdown.signal.aborted ? undefined : probe.counter?.(cluster, also);
  if (counter)
    void sampleCounters({
      path: layout.counters,
      counter,
      session,
      ownWrites: () => acknowledged,
      now,
      log,
      stop: shutdown.signal,
    });
  // If a client fails, such as on an unwritable journal, stop the others cleanly.
  for (const loop of loops) loop.catch((error: unknown) => end(messageOf(error)));
  const results = await Promise.allSettled(loops);
  clearInterval(timer);
  stop.removeEventListener('abort', onSignal);
  const failed = results.find((result) => result.status === 'rejected');
  if (failed) throw failed.reason;
  heartbeat.write('ended', now());
  heartbeat.close();
  for (const journal of [...writerJournals, ...readerJournals]) journal.close();
  log.info('probe stopped');
  await sleep(closeGraceMs);
}

/** A value that another run left in a register counts as the initial value. */
const toRegisterValue = (key: ProbeKey | undefined, runId: string): RegisterValue =>
  key?.runId === runId ? `${key.writer}:${key.seq}` : '-';

function reasonToStop(layout: ProbeLayout): string | undefined {
  if (existsSync(layout.stop)) return 'found the stop file';
  try {
    // Removing the lease file or the whole directory also stops the probe.
    return Number(readFileSync(layout.lease, 'utf8')) > Date.now() ? undefined : 'the probe lease expired';
  } catch (error) {
    return `could not read the lease file that keeps the probe running: ${messageOf(error)}`;
  }
}

/**
 * Without an earlier session's journal, sequence numbers would restart at 1 and collide with keys in the
 * cluster.
 */
async function requireJournals(layout: ProbeLayout, session: number, writers: number): Promise<void> {
  const journals = Array.from({ length: writers }, (_, writer) => layout.writer(writer));
  const absent = journals.filter((path) => !existsSync(path));
  if (absent.length === 0) return;
  for (let earlier = 1; earlier < session; earlier++) {
    if (!(await readHeartbeat(layout, earlier))) continue;
    throw new RollgateError(
      'PROBE_FAILED',
      `journal files from probe session ${earlier} are missing: ${absent.join(', ')}`,
      'Start a new run. rollgate can no longer check this run for lost writes.',
    );
  }
}

/** SIGHUP is ignored so that the probe survives a closed terminal. */
export function stopSignal(): AbortSignal {
  const controller = new AbortController();
  for (const name of ['SIGTERM', 'SIGINT'] as const) process.on(name, () => controller.abort());
  process.on('SIGHUP', () => undefined);
  return controller.signal;
}
