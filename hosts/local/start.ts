import { type ChildProcess, spawn } from 'node:child_process';
import { constants } from 'node:fs';
import { access, type FileHandle, open, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type EffectContext, type LaunchSpec, messageOf, RollgateError } from '../../core/index.js';
import { environment } from '../../shell/environment.js';
import { readInstalled } from './artifact.js';
import { readDataFile } from './data-file.js';
import { ensureDirectory } from './durable-file.js';
import { appendToJournal } from './journal.js';
import { effectOvertaken, lastStep, overtaken, startArguments } from './last-step.js';
import { type Layout, unknownState } from './layout.js';
import { refuseIfPreparing } from './mode.js';
import { ownerOf, type ProcessOwner } from './run-as.js';
import { locateProcess, processFacts, recordProcess } from './running-process.js';

interface StartDeps {
  readonly now: () => Date;
  /** A process that has lived this long counts as started, ms. */
  readonly graceMs: number;
}

/** Start what is installed unless it runs. */
export async function startNode(
  deps: StartDeps,
  layout: Layout,
  launch: LaunchSpec,
  ctx: EffectContext,
): Promise<void> {
  await refuseIfPreparing(layout);
  const located = await locateProcess(layout, launch);
  if (located.kind === 'running') return;
  if (located.kind === 'unknown') throw unknownState(layout, located.reason);
  const installed = await readInstalled(layout);
  if (!installed) throw unknownState(layout, `no version is installed (${layout.current} does not exist)`);
  const owner = await ownerOf(layout);

  await ensureDirectory(layout.record);
  ctx.signal.throwIfAborted();
  const launched = await launchProcess(layout, installed.artifact, launch, owner, ctx);
  try {
    const facts = launched.pid === undefined ? undefined : await processFacts(launched.pid);
    if (facts) {
      await recordProcess(layout, facts, lastStep(layout, ctx));
      const detail = { version: installed.version, pid: facts.pid, process: facts.token };
      await appendToJournal(layout, ctx, deps.now, { action: 'start', detail });
    }
    // Whoever sets a mode after this look sees the process, because it is recorded.
    await refuseIfPreparing(layout);
  } catch (error) {
    await launched.withdraw();
    throw error;
  }
  launched.run();
  const end = await endUnlessReady(layout, launch, launched, deps.graceMs);
  if (end === undefined) return;
  // It may have ended because somebody else started the node at the same time: then what was wanted is there.
  if ((await locateProcess(layout, launch)).kind === 'running') return;
  if (end === overtakenEnd) throw effectOvertaken(layout.node, ctx);
  throw await startFailed(layout, installed.version, end, launched);
}

const readyPollMs = 10;

/** How it has ended within this time; `undefined`: it lives. One that takes clients is not watched any longer. */
async function endUnlessReady(
  layout: Layout,
  { pidFile, readyMark }: LaunchSpec,
  launched: Launched,
  withinMs: number,
): Promise<string | undefined> {
  if (pidFile === undefined || readyMark === undefined) return launched.endedWithin(withinMs);
  for (const until = performance.now() + withinMs; performance.now() < until;) {
    const end = await launched.endedWithin(readyPollMs);
    if (end !== undefined) return end;
    const said = (await readDataFile(layout, pidFile))?.content.toString('utf8') ?? '';
    // A server that has crashed leaves its file.
    if (said.startsWith(`${String(launched.pid)}\n`) && said.includes(readyMark)) break;
  }
  return undefined;
}

async function startFailed(
  layout: Layout,
  version: string,
  end: string,
  launched: Launched,
): Promise<RollgateError> {
  const lines = await launched.lastLines();
  const said = lines === '' ? 'The server wrote no log output.' : `Last lines of the server log:\n${lines}`;
  return new RollgateError(
    'HOST_START_FAILED',
    `node ${layout.node}: version ${version} failed to start (${end}). ${said}`,
    `Check ${layout.log} on the node's host. Fix the problem and retry, or roll back.`,
  );
}

interface Launched {
  /** `undefined`: it could not even be executed. */
  readonly pid: number | undefined;
  /** It waits for this before it becomes the program. */
  run(): void;
  /** Let it end without having been the program. */
  withdraw(): Promise<void>;
  /** How it ended, if it ends within this time. */
  endedWithin(ms: number): Promise<string | undefined>;
  /** What it has written to the log so far: the last lines. */
  lastLines(): Promise<string>;
}

const keptLines = 20;
const keptBytes = 16 * 1024;

/**
 * Execute a program as a session of its own, with the node's log as its output, so that it outlives us. A
 * fixed script becomes the program; the arguments are handed over as they are and are never part of the script.
 */
async function launchProcess(
  layout: Layout,
  artifact: string,
  launch: LaunchSpec,
  owner: ProcessOwner | undefined,
  ctx: EffectContext,
): Promise<Launched> {
  await ensureDirectory(dirname(layout.log));
  // The log's directory may belong to the node's user: a link there must not make us write elsewhere.
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_APPEND | constants.O_NOFOLLOW;
  const log = await open(layout.log, flags, 0o640);
  try {
    const offset = (await log.stat()).size;
    const lastLines = () => tail(layout.log, offset);
    // Without this check a missing data directory would read as a missing executable.
    await stat(layout.dataDir);
    const program = join(artifact, launch.executable);
    const absent = await access(program, constants.X_OK).then(() => undefined, messageOf);
    if (absent !== undefined) return notLaunched(`could not execute the binary: ${absent}`);
    const child = spawn('/bin/sh', startArguments(layout, ctx, [program, ...launch.args]), {
      cwd: layout.dataDir,
      env: environment(launch.env),
      detached: true,
      stdio: ['pipe', log.fd, log.fd],
      ...owner,
    });
    const ended = endOf(child);
    // It may end before it has heard us.
    child.stdin?.on('error', () => undefined);
    child.unref();
    return {
      pid: child.pid,
      run: () => void child.stdin?.end('run\n'),
      async withdraw() {
        child.stdin?.end();
        await ended;
      },
      endedWithin: (ms) => firstWithin(ended, ms),
      lastLines,
    };
  } finally {
    await log.close();
  }
}

const notLaunched = (why: string): Launched => ({
  pid: undefined,
  run: () => undefined,
  withdraw: () => Promise.resolve(),
  endedWithin: () => Promise.resolve(why),
  lastLines: () => Promise.resolve(''),
});

const exited = (code: number | null): string => `exit code ${String(code)}`;
const overtakenEnd = exited(overtaken);

function endOf(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    child.once('error', (error) => resolve(`could not execute the binary: ${messageOf(error)}`));
    child.once('exit', (code, signal) => resolve(signal ? `terminated by ${signal}` : exited(code)));
  });
}

/** The timer holds this process alive while it waits, as the child, which must outlive it, does not. */
async function firstWithin<T>(promise: Promise<T>, ms: number): Promise<T | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<undefined>((resolve) => {
    timer = setTimeout(resolve, ms, undefined);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}

async function tail(path: string, offset: number): Promise<string> {
  const log: FileHandle = await open(path, 'r');
  try {
    const { size } = await log.stat();
    const from = Math.max(offset, size - keptBytes);
    const buffer = Buffer.alloc(Math.max(0, size - from));
    await log.read(buffer, 0, buffer.length, from);
    return buffer.toString('utf8').trimEnd().split('\n').slice(-keptLines).join('\n');
  } finally {
    await log.close();
  }
}
