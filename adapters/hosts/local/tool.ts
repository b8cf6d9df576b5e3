import { type ChildProcess, spawn } from 'node:child_process';
import { setMaxListeners } from 'node:events';
import { readdir, readFile, rm, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import type { Readable } from 'node:stream';
import { messageOf, RollgateError, type ToolRun } from '../../../core/index.js';
import type { ToolResult } from '../../../core/ports/node/exec.js';
import { closeAfterExit } from '../../shell/close-after-exit.js';
import { environment } from '../../shell/environment.js';
import { errorCode, ifExists } from '../../util/errors.js';
import { poll } from '../../util/poll.js';
import { isNormalizedRelative, pathRefused } from '../paths.js';
import { ensureDirectory, writeDurably } from './durable-file.js';
import { type LocalNode, unknownState } from './layout.js';
import { inspectProcess } from './process-facts.js';
import { heartbeating, resolveOwner, type ProcessOwner } from './run-as.js';
import type { PidRecord } from './running-process.js';

/** The limit for each output stream. Further output is discarded. */
const maxOutputBytes = 1024 * 1024;

type Outcome =
  | { readonly kind: 'ended'; readonly code: number | null; readonly signal: NodeJS.Signals | null }
  | { readonly kind: 'failed'; readonly error: Error };

/**
 * Runs a tool as the node's user in the node's directory, and waits for it to exit. Tools are not journaled,
 * because many are read-only and callers verify the results of the others.
 * @throws HOST_UNKNOWN if the tool cannot be executed, is killed after its timeout, or dies from a signal.
 * @throws HOST_PATH_REFUSED if the executable is outside the installation directory.
 */
export async function runTool(local: LocalNode, tool: ToolRun): Promise<ToolResult> {
  const binary = resolveBinary(local, tool);
  const owner = await resolveOwner(local);
  // Without this check, `spawn` would report a missing directory as a missing executable.
  await stat(local.directory);
  await waitForTools(local, tool.timeoutMs);
  local.ctx.signal.throwIfAborted();

  const child = spawnTool(local, binary, tool, owner);
  // Ignore EPIPE, because a tool may exit without reading its input.
  child.stdin.on('error', () => undefined).end(tool.input);
  const [stdout, stderr] = [captureOutput(child.stdout), captureOutput(child.stderr)];
  const outcome = await supervise(local, child, tool);

  if (outcome.kind === 'failed') throw notExecuted(local, binary, outcome.error);
  if (outcome.code !== null) return { code: outcome.code, stdout: stdout(), stderr: stderr() };
  throw unknownState(
    local,
    `${binary} was terminated by ${String(outcome.signal)}. Last output: ${stderr().trimEnd().slice(-1000)}`,
  );
}

export async function whyToolFails(local: LocalNode, tool: ToolRun): Promise<string | undefined> {
  try {
    const { code, stderr } = await runTool(local, tool);
    return code === 0 ? undefined : `exit code ${code}: ${stderr.trim().slice(-1000)}`;
  } catch (error) {
    local.ctx.signal.throwIfAborted();
    return messageOf(error);
  }
}

/** `spawn` throws only some errors synchronously. The others arrive as `error` events. */
function spawnTool(local: LocalNode, binary: string, tool: ToolRun, owner: ProcessOwner | undefined) {
  try {
    return spawn(binary, [...tool.args], {
      cwd: local.directory,
      env: { ...environment({}), ...tool.env },
      // A separate process group allows the tool's children to be killed with it.
      detached: true,
      stdio: 'pipe',
      ...owner,
    });
  } catch (error) {
    throw notExecuted(local, binary, error);
  }
}

async function supervise(local: LocalNode, child: ChildProcess, tool: ToolRun): Promise<Outcome> {
  const limit = new AbortController();
  const ended = waitForExit(child);
  const kill = () => killGroup(child);
  const timer = setTimeout(() => {
    limit.abort();
    kill();
  }, tool.timeoutMs);
  // One activity can run a tool for every node concurrently with the same signal.
  setMaxListeners(0, local.ctx.signal);
  local.ctx.signal.addEventListener('abort', kill, { once: true });
  let record: string | undefined;
  try {
    if (child.pid !== undefined) record = await recordTool(local, child.pid, tool.executable);
    const details = () => ({ node: local.node, tool: tool.executable, pid: child.pid });
    const outcome = await heartbeating(local.ctx, details, () => ended);
    local.ctx.signal.throwIfAborted();
    // A tool that has an exit code finished before the timeout could kill it, so its result is valid.
    if (limit.signal.aborted && outcome.kind === 'ended' && outcome.code === null)
      throw timeoutError(local, tool);
    return outcome;
  } finally {
    clearTimeout(timer);
    local.ctx.signal.removeEventListener('abort', kill);
    kill();
    await ended;
    if (record !== undefined) await rm(record, { force: true });
  }
}

function waitForExit(child: ChildProcess): Promise<Outcome> {
  return new Promise((done) => {
    child.once('error', (error) => done({ kind: 'failed', error }));
    child.once('close', (code, signal) => done({ kind: 'ended', code, signal }));
    closeAfterExit(child);
  });
}

/** Kills the process group unless the child was already reaped, after which its ID could be reused. */
function killGroup(child: ChildProcess): void {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch (error) {
    if (errorCode(error) !== 'ESRCH') throw error;
  }
}

function resolveBinary(local: LocalNode, tool: ToolRun): string {
  if (!isNormalizedRelative(tool.executable)) {
    throw pathRefused(
      local.node,
      `${JSON.stringify(tool.executable)} is not a normalized relative path inside ${tool.artifact}`,
      'Specify an executable inside the installation directory.',
    );
  }
  return join(resolve(tool.artifact), tool.executable);
}

function captureOutput(stream: Readable): () => string {
  const chunks: Buffer[] = [];
  let kept = 0;
  let read = 0;
  stream.on('data', (chunk: Buffer) => {
    const part = chunk.subarray(0, maxOutputBytes - kept);
    read += chunk.length;
    kept += part.length;
    if (part.length > 0) chunks.push(part);
  });
  return () => {
    const text = Buffer.concat(chunks).toString('utf8');
    return read > kept ? `${text}\n[${read - kept} more bytes omitted]` : text;
  };
}

const notExecuted = (local: LocalNode, binary: string, error: unknown) =>
  unknownState(local, `could not execute ${binary}: ${messageOf(error)}`, error);

const timeoutError = (local: LocalNode, tool: ToolRun) =>
  new RollgateError(
    'HOST_UNKNOWN',
    `node ${local.node}: ${tool.executable} from ${tool.artifact} did not finish within ${tool.timeoutMs} ms and was killed, so its work may be incomplete`,
    `Run ${tool.executable} manually in ${local.directory} on the node's host to find out why it does not finish, then retry.`,
  );

/**
 * The stored record of a running tool. A tool outlives a killed worker, and the next worker must wait for it
 * instead of starting the same work concurrently.
 */
interface ToolRecord extends PidRecord {
  readonly program: string;
}

const pollMs = 50;

/**
 * Returns the path of the record, which the caller must remove, or undefined if the tool has already exited.
 */
async function recordTool(local: LocalNode, pid: number, binary: string): Promise<string | undefined> {
  const facts = await inspectProcess(pid);
  if (!facts) return undefined;
  await ensureDirectory(local.record);
  await ensureDirectory(local.tools);
  const path = join(local.tools, `${pid}.json`);
  const record: ToolRecord = { pid, token: facts.token, program: binary };
  await writeDurably(path, `${JSON.stringify(record)}\n`, { mode: 0o644 });
  return path;
}

async function waitForTools(local: LocalNode, timeoutMs: number): Promise<void> {
  const details = ([tool]: ToolRecord[]) => ({ node: local.node, waitingFor: tool?.program, pid: tool?.pid });
  const [running] = await poll(
    () => runningTools(local.tools),
    (tools) => tools.length === 0,
    { pollMs, timeoutMs, soon: true, details },
    local.ctx,
  );
  if (running) throw stillRunningError(local, running);
}

export async function requireNoTools(directories: readonly string[], local: LocalNode): Promise<void> {
  for (const directory of directories) {
    const [running] = await runningTools(directory);
    if (running) throw stillRunningError(local, running);
  }
}

async function runningTools(directory: string): Promise<ToolRecord[]> {
  const running: ToolRecord[] = [];
  for (const name of (await ifExists(readdir(directory))) ?? []) {
    if (!/^\d+\.json$/.test(name)) continue;
    const text = await ifExists(readFile(join(directory, name), 'utf8'));
    if (text === undefined) continue;
    const record = JSON.parse(text) as ToolRecord;
    if ((await inspectProcess(record.pid))?.token === record.token) running.push(record);
    else await rm(join(directory, name), { force: true });
  }
  return running;
}

const stillRunningError = (local: LocalNode, tool: ToolRecord) =>
  unknownState(local, `an earlier invocation of ${tool.program} is still running as process ${tool.pid}`);
