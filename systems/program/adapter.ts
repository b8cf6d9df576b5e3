import type { z } from 'zod';
import type {
  ClusterSpec,
  EffectContext,
  HostLookup,
  NodeHost,
  NodeId,
  NodeSpec,
  SecretResolver,
} from '../../core/index.js';
import { nodeSpec, RollgateError } from '../../core/index.js';
import { jsonIn } from '../../util/json.js';
import { type ProgramCall, runProgram, type Said } from './run-program.js';
import type { Answer, Arguments, Question, Verb } from './protocol.js';
import { answers, Doubt, protocolVersion, Refusal } from './protocol.js';
import { ProgramSettings } from './settings.js';

export interface AdapterDependencies {
  readonly host: HostLookup;
  readonly secrets: SecretResolver;
  /** Told of an answer that took more than half of its time: on a worse day it will be none. */
  readonly onSlow?: (what: string) => void;
}

export interface Limits {
  readonly signal: AbortSignal;
  readonly timeoutMs?: number;
  readonly endsAlone?: boolean;
  /** Carries the question, in place of a process of its own. */
  readonly by?: (call: ProgramCall, signal: AbortSignal) => Promise<Said>;
}

/**
 * Ask the adapter of a cluster about one node, or through it. One process for each question: what came of one that
 * dies, hangs or talks nonsense is unknown.
 * @throws SYSTEM_REFUSED when it says that nothing was changed, SYSTEM_UNREACHABLE when the outcome is unknown
 */
export async function askAdapter<V extends Verb>(
  { host, secrets, onSlow }: AdapterDependencies,
  cluster: ClusterSpec,
  node: NodeId,
  verb: V,
  args: Arguments[V],
  { signal, timeoutMs, endsAlone, by = runProgram }: Limits,
): Promise<Answer<V>> {
  const settings = settingsOf(cluster);
  const spec = nodeSpec(cluster, node);
  const [program = '', ...words] = settings.adapter;
  const withinMs = Math.round(timeoutMs ?? settings.answerWithin);
  const request = {
    protocol: protocolVersion,
    verb,
    withinMs,
    cluster: { name: cluster.name, nodes: cluster.nodes.map(toldOf) },
    node: toldOf(spec),
    parameters: settings.parameters,
    ...args,
  } satisfies z.infer<typeof Question>;
  const call = {
    program,
    args: [...words, verb],
    input: `${JSON.stringify(request)}\n`,
    env: { ...asEnvironment(spec, { withinMs, ...args }), ...(await resolved(secrets, settings)) },
    timeoutMs: withinMs,
    mostBytes: verb === 'read' ? 64 * 2 ** 20 : 2 ** 20,
    ...(endsAlone === true && { endsAlone }),
  };
  const began = performance.now();
  const said =
    settings.runs === 'worker' ? await by(call, signal) : await runOnNode(host(spec), call, signal);
  const tookMs = Math.round(performance.now() - began);
  signal.throwIfAborted();
  const unknown = (seen: string): RollgateError =>
    new RollgateError(
      'SYSTEM_UNREACHABLE',
      `adapter call "${verb}" for ${node} returned no usable result: ${seen}`,
      `To debug the adapter, run "${[program, ...call.args].join(' ')}" with this request on standard input: ${JSON.stringify(request)}`,
    );
  // Before anything is cut off: the rest of a secret would not be known as one.
  if (said.kind === 'failed') throw unknown(shown(secrets.redact(said.reason), false));
  if (tookMs > withinMs / 2) {
    const limit = timeoutMs === undefined ? 'settings.answerWithin' : 'the timeout';
    onSlow?.(`adapter call "${verb}" for ${node} took ${tookMs} ms (${limit} is ${withinMs} ms)`);
  }
  const answer = jsonIn(said.output);
  if (answer === undefined) {
    throw unknown(`expected one JSON object, but the adapter printed ${shown(secrets.redact(said.output))}`);
  }
  const refusal = Refusal.safeParse(answer);
  if (refusal.success) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `the adapter refused the "${verb}" request for ${node}: ${refusal.data.refused}`,
      'Fix the problem that the adapter reported, then retry.',
    );
  }
  const doubt = Doubt.safeParse(answer);
  if (doubt.success) throw unknown(shown(secrets.redact(doubt.data.unknown), false));
  const parsed = answers[verb].safeParse(answer);
  if (parsed.success) return parsed.data as Answer<V>;
  const issues = parsed.error.issues.map((i) => `${i.path.join('.') || 'response'}: ${i.message}`);
  throw unknown(
    `the response is not valid for adapter protocol ${protocolVersion} (${issues.slice(0, 3).join('; ')})`,
  );
}

/** The cluster and the activity on whose behalf the adapter is called. */
export interface AdapterContext extends AdapterDependencies {
  readonly cluster: ClusterSpec;
  readonly ctx: EffectContext;
}

/** Calls {@link askAdapter} with the context's cluster and cancellation signal. */
export const callAdapter = <V extends Verb>(
  adapter: AdapterContext,
  node: NodeId,
  verb: V,
  args: Arguments[V],
  limits?: Omit<Limits, 'signal'>,
): Promise<Answer<V>> =>
  askAdapter(adapter, adapter.cluster, node, verb, args, { ...limits, signal: adapter.ctx.signal });

const toldOf = ({ id, address, group }: NodeSpec) => ({ id, address, group });

/** Each argument once more for shells, which have no JSON: a list has a line for each entry, its parts apart by a space. */
function asEnvironment({ id, address, group }: NodeSpec, args: object): Record<string, string> {
  const environment: Record<string, string> = {
    ROLLGATE_NODE: id,
    ROLLGATE_ADDRESS: address,
    ROLLGATE_GROUP: group,
  };
  for (const [name, value] of Object.entries(args as Record<string, unknown>)) {
    const lines = [value].flat().map((entry) => [entry].flat().join(' '));
    environment[`ROLLGATE_${name.replaceAll(/[A-Z]/g, (c) => `_${c}`).toUpperCase()}`] = lines.join('\n');
  }
  return environment;
}

export async function resolved(
  secrets: SecretResolver,
  settings: ProgramSettings,
): Promise<Record<string, string>> {
  const pairs = Object.entries(settings.secrets).map(
    async ([name, ref]) => [name, await secrets.resolve(ref)] as const,
  );
  return Object.fromEntries(await Promise.all(pairs));
}

async function runOnNode(host: NodeHost, call: ProgramCall, signal: AbortSignal): Promise<Said> {
  const ctx: EffectContext = { signal, heartbeat: () => undefined, runId: 'adapter' };
  const tool = { ...call, artifact: '', executable: call.program };
  try {
    const { code, stdout, stderr } = await host.exec.run(tool, ctx);
    return code === 0
      ? { kind: 'answered', output: stdout }
      : { kind: 'failed', reason: `the adapter terminated with exit code ${code}; stderr: ${stderr.trim()}` };
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof RollgateError) return { kind: 'failed', reason: error.message };
    throw error;
  }
}

/** The beginning of an output, or the end of a reason, which has the last words. */
function shown(text: string, begins = true): string {
  const trimmed = text.trim();
  if (!begins) return trimmed.length > 700 ? `${trimmed.slice(0, 150)} … ${trimmed.slice(-500)}` : trimmed;
  if (trimmed === '') return 'nothing';
  return JSON.stringify(trimmed.length > 150 ? `${trimmed.slice(0, 150)}…` : trimmed);
}

/** @throws SPEC_INVALID */
export function settingsOf(cluster: ClusterSpec): ProgramSettings {
  const parsed = ProgramSettings.safeParse(cluster.settings);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw new RollgateError(
    'SPEC_INVALID',
    `invalid spec.settings for cluster ${cluster.name}: ${issue?.path.join('.') ?? ''}: ${issue?.message ?? 'invalid value'}`,
    'Correct spec.settings in the cluster file.',
  );
}
