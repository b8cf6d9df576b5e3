import { type ChildProcess, spawn } from 'node:child_process';
import { setMaxListeners } from 'node:events';
import { readdir, readFile, rm, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import type { Readable } from 'node:stream';
import { messageOf, RollgateError, type ToolRun } from '../../core/index.js';
import type { ToolResult } from '../../core/ports/node/exec.js';
import { closeAfterExit } from '../../shell/last-output.js';
import { environment } from '../../shell/environment.js';
import { errorCode, ifExists } from '../../util/errors.js';
import { poll } from '../../util/poll.js';
import { isNormalizedRelative, pathRefused } from '../paths.js';
import { ensureDirectory, writeDurably } from './durable-file.js';
import { type LocalNode, unknownState } from './layout.js';
import { processFacts } from './process-facts.js';
import { heartbeating, ownerOf, type ProcessOwner } from './run-as.js';
import type { PidRecord } from './running-process.js';

/** Of each of the two outputs; more is read and dropped. */
const keptBytes = 1024 * 1024;

type End =
  | { readonly kind: 'ended'; readonly code: number | null; readonly signal: NodeJS.Signals | null }
  | { readonly kind: 'failed'; readonly error: Error };

/**
 * Run a program to its end, as the node's user, in the node's directory. It is not in the journal: many only read,
 * and what comes of the others is seen by the call that uses it.
 *
 * @throws HOST_UNKNOWN when it cannot be executed, takes too long (then it has been killed) or is ended by a signal;
 *   HOST_PATH_REFUSED when it is not in its artifact
 */
export async function runTool(local: LocalNode, tool: ToolRun): Promise<ToolResult> {
  const program = programOf(local, tool);
  const owner = await ownerOf(local);
  // Without this check a missing directory would read as a missing program.
  await stat(local.directory);
  await untilToolsEnd(local, tool.timeoutMs);
  local.ctx.signal.throwIfAborted();

  const child = begin(local, program, tool, owner);
  // One that does not read it may have ended before.
  child.stdin.on('error', () => undefined).end(tool.input);
  const [stdout, stderr] = [keep(child.stdout), keep(child.stderr)];
  const end = await endOf(local, child, tool);

  if (end.kind === 'failed') throw notExecuted(local, program, end.error);
  if (end.code !== null) return { code: end.code, stdout: stdout(), stderr: stderr() };
  throw unknownState(
    local,
    `${program} was terminated by ${String(end.signal)}. Last output: ${stderr().trimEnd().slice(-1000)}`,
  );
}

/** Runs a tool and returns the reason for its failure, or undefined if it succeeds. */
export async function whyToolFails(local: LocalNode, tool: ToolRun): Promise<string | undefined> {
  try {
    const { code, stderr } = await runTool(local, tool);
    return code === 0 ? undefined : `exit code ${code}: ${stderr.trim().slice(-1000)}`;
  } catch (error) {
    local.ctx.signal.throwIfAborted();
    return messageOf(error);
  }
}

/** Some errors come at once, others as an event. */
function begin(local: LocalNode, program: string, tool: ToolRun, owner: ProcessOwner | undefined) {
  try {
    return spawn(program, [...tool.args], {
      cwd: local.directory,
      env: { ...environment({}), ...tool.env },
      // A group of its own, so that what it starts can be ended with it.
      detached: true,
      stdio: 'pipe',
      ...owner,
    });
  } catch (error) {
    throw notExecuted(local, program, error);
  }
}

async function endOf(local: LocalNode, child: ChildProcess, tool: ToolRun): Promise<End> {
  const limit = new AbortController();
  const ended = ending(child);
  const kill = () => killGroup(child);
  const timer = setTimeout(() => {
    limit.abort();
    kill();
  }, tool.timeoutMs);
  // One effect may run a tool for each node at once.
  setMaxListeners(0, local.ctx.signal);
  local.ctx.signal.addEventListener('abort', kill, { once: true });
  let record: string | undefined;
  try {
    if (child.pid !== undefined) record = await recordTool(local, child.pid, tool.executable);
    const details = () => ({ node: local.node, tool: tool.executable, pid: child.pid });
    const end = await heartbeating(local.ctx, details, () => ended);
    local.ctx.signal.throwIfAborted();
    if (limit.signal.aborted && end.kind === 'ended' && end.code === null) throw tookTooLong(local, tool);
    return end;
  } finally {
    clearTimeout(timer);
    local.ctx.signal.removeEventListener('abort', kill);
    kill();
    await ended;
    if (record !== undefined) await rm(record, { force: true });
  }
}

function ending(child: ChildProcess): Promise<End> {
  return new Promise((done) => {
    child.once('error', (error) => done({ kind: 'failed', error }));
    child.once('close', (code, signal) => done({ kind: 'ended', code, signal }));
    closeAfterExit(child);
  });
}

/** Only while our child has not been waited for: until then its number cannot be another process's. */
function killGroup(child: ChildProcess): void {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch (error) {
    if (errorCode(error) !== 'ESRCH') throw error;
  }
}

function programOf(local: LocalNode, tool: ToolRun): string {
  if (!isNormalizedRelative(tool.executable)) {
    throw pathRefused(
      local.node,
      `${JSON.stringify(tool.executable)} is not a normalized relative path inside ${tool.artifact}`,
      'Specify an executable inside the installation directory.',
    );
  }
  return join(resolve(tool.artifact), tool.executable);
}

function keep(stream: Readable): () => string {
  const chunks: Buffer[] = [];
  let kept = 0;
  let read = 0;
  stream.on('data', (chunk: Buffer) => {
    const part = chunk.subarray(0, keptBytes - kept);
    read += chunk.length;
    kept += part.length;
    if (part.length > 0) chunks.push(part);
  });
  return () => {
    const text = Buffer.concat(chunks).toString('utf8');
    return read > kept ? `${text}\n[${read - kept} more bytes omitted]` : text;
  };
}

const notExecuted = (local: LocalNode, program: string, error: unknown) =>
  unknownState(local, `could not execute ${program}: ${messageOf(error)}`, error);

const tookTooLong = (local: LocalNode, tool: ToolRun) =>
  new RollgateError(
    'HOST_UNKNOWN',
    `node ${local.node}: ${tool.executable} from ${tool.artifact} did not finish within ${tool.timeoutMs} ms and was killed, so its work may be incomplete`,
    `Run ${tool.executable} manually in ${local.directory} on the node's host to find out why it does not finish, then retry.`,
  );

/**
 * Which tools run on a node: one file a process. A tool outlives a worker that is killed, and the next worker must
 * not begin the same work beside it.
 */
interface ToolRecord extends PidRecord {
  readonly program: string;
}

const pollMs = 50;

/** @returns the record, to be forgotten when the process has ended; `undefined`: it has ended already */
async function recordTool(local: LocalNode, pid: number, program: string): Promise<string | undefined> {
  const facts = await processFacts(pid);
  if (!facts) return undefined;
  await ensureDirectory(local.record);
  await ensureDirectory(local.tools);
  const path = join(local.tools, `${pid}.json`);
  const record: ToolRecord = { pid, token: facts.token, program };
  await writeDurably(path, `${JSON.stringify(record)}\n`, { mode: 0o644 });
  return path;
}

/** Wait for tools that an earlier worker began. @throws HOST_UNKNOWN when they take longer than `timeoutMs` */
async function untilToolsEnd(local: LocalNode, timeoutMs: number): Promise<void> {
  const details = ([tool]: ToolRecord[]) => ({ node: local.node, waitingFor: tool?.program, pid: tool?.pid });
  const [running] = await poll(
    () => runningTools(local.tools),
    (tools) => tools.length === 0,
    { pollMs, timeoutMs, soon: true, details },
    local.ctx,
  );
  if (running) throw stillRuns(local, running);
}

/** @throws HOST_UNKNOWN */
export async function requireNoTools(places: readonly string[], local: LocalNode): Promise<void> {
  for (const place of places) {
    const [running] = await runningTools(place);
    if (running) throw stillRuns(local, running);
  }
}

async function runningTools(place: string): Promise<ToolRecord[]> {
  const running: ToolRecord[] = [];
  for (const name of (await ifExists(readdir(place))) ?? []) {
    if (!/^\d+\.json$/.test(name)) continue;
    const text = await ifExists(readFile(join(place, name), 'utf8'));
    if (text === undefined) continue;
    const record = JSON.parse(text) as ToolRecord;
    if ((await processFacts(record.pid))?.token === record.token) running.push(record);
    else await rm(join(place, name), { force: true });
  }
  return running;
}

const stillRuns = (local: LocalNode, tool: ToolRecord) =>
  unknownState(local, `an earlier invocation of ${tool.program} is still running as process ${tool.pid}`);
