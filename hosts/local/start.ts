import { type ChildProcess, spawn } from 'node:child_process';
import { constants } from 'node:fs';
import { access, open, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type LaunchSpec, messageOf, RollgateError } from '../../core/index.js';
import { environment } from '../../shell/environment.js';
import { program } from '../../shell/load-script.js';
import { supersededExitCode, throwIfSuperseded, tokenArgument } from '../records/fencing-token.js';
import { readInstalled } from './artifact.js';
import { readDataFile } from './data-file.js';
import { ensureDirectory, openForAppend, withFile } from './durable-file.js';
import { appendToJournal } from './journal.js';
import { lastStep } from './last-step.js';
import { type LocalNode, unknownState } from './layout.js';
import { refuseIfPreparing } from './mode.js';
import { processFacts } from './process-facts.js';
import { ownerOf, type ProcessOwner } from './run-as.js';
import { findServer, locateProcess, recordProcess } from './running-process.js';

const startScript = program(import.meta.url, './start.sh');

/** Starts the installed version unless it is running. A process that survives `graceMs` counts as started. */
export async function startNode(local: LocalNode, launch: LaunchSpec, graceMs: number): Promise<void> {
  await refuseIfPreparing(local);
  if (await findServer(local, launch)) return;
  const installed = await readInstalled(local);
  if (!installed) throw unknownState(local, `no version is installed (${local.current} does not exist)`);
  const owner = await ownerOf(local);

  await ensureDirectory(local.record);
  local.ctx.signal.throwIfAborted();
  const launched = await launchProcess(local, installed.artifact, launch, owner);
  try {
    const facts = launched.pid === undefined ? undefined : await processFacts(launched.pid);
    if (facts) {
      await recordProcess(local, facts, lastStep(local, local.ctx));
      const detail = { version: installed.version, pid: facts.pid, process: facts.token };
      await appendToJournal(local, { action: 'start', detail });
    }
    // Whoever sets a mode after this look sees the process, because it is recorded.
    await refuseIfPreparing(local);
  } catch (error) {
    await launched.withdraw();
    throw error;
  }
  launched.run();
  const end = await endUnlessReady(local, launch, launched, graceMs);
  if (end === undefined) return;
  // It may have ended because somebody else started the node at the same time: then what was wanted is there.
  if (await locateProcess(local, launch).catch(() => undefined)) return;
  if (end === exited(supersededExitCode)) throwIfSuperseded(local.node, local.ctx, supersededExitCode);
  throw startFailed(local, installed.version, end, await launched.lastLines());
}

const readyPollMs = 10;

/** How it has ended within this time; `undefined`: it lives. One that takes clients is not watched any longer. */
async function endUnlessReady(
  local: LocalNode,
  { pidFile, readyMark }: LaunchSpec,
  launched: Launched,
  withinMs: number,
): Promise<string | undefined> {
  if (pidFile === undefined || readyMark === undefined) return launched.endedWithin(withinMs);
  for (const until = performance.now() + withinMs; performance.now() < until;) {
    const end = await launched.endedWithin(readyPollMs);
    if (end !== undefined) return end;
    const said = (await readDataFile(local, pidFile))?.content.toString('utf8') ?? '';
    // A server that has crashed leaves its file.
    if (said.startsWith(`${String(launched.pid)}\n`) && said.includes(readyMark)) break;
  }
  return undefined;
}

function startFailed(local: LocalNode, version: string, end: string, lines: string): RollgateError {
  const said = lines === '' ? 'The server wrote no log output.' : `Last lines of the server log:\n${lines}`;
  return new RollgateError(
    'HOST_START_FAILED',
    `node ${local.node}: version ${version} failed to start (${end}). ${said}`,
    `Check ${local.log} on the node's host. Fix the problem and retry, or roll back.`,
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
  local: LocalNode,
  artifact: string,
  launch: LaunchSpec,
  owner: ProcessOwner | undefined,
): Promise<Launched> {
  await ensureDirectory(dirname(local.log));
  return withFile(openForAppend(local.log, 0o640), async (log) => {
    const offset = (await log.stat()).size;
    const lastLines = () => tail(local.log, offset);
    // Without this check a missing data directory would read as a missing executable.
    await stat(local.dataDir);
    const binary = join(artifact, launch.executable);
    const absent = await access(binary, constants.X_OK).then(() => undefined, messageOf);
    if (absent !== undefined) return notLaunched(`could not execute the binary: ${absent}`);
    const args = ['-c', startScript, 'rollgate', local.token, tokenArgument(local.ctx), binary];
    const child = spawn('/bin/sh', [...args, ...launch.args], {
      cwd: local.dataDir,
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
  });
}

const notLaunched = (why: string): Launched => ({
  pid: undefined,
  run: () => undefined,
  withdraw: () => Promise.resolve(),
  endedWithin: () => Promise.resolve(why),
  lastLines: () => Promise.resolve(''),
});

const exited = (code: number | null): string => `exit code ${String(code)}`;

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

function tail(path: string, offset: number): Promise<string> {
  return withFile(open(path, 'r'), async (log) => {
    const { size } = await log.stat();
    const from = Math.max(offset, size - keptBytes);
    const buffer = Buffer.alloc(Math.max(0, size - from));
    await log.read(buffer, 0, buffer.length, from);
    return buffer.toString('utf8').trimEnd().split('\n').slice(-keptLines).join('\n');
  });
}
