import { basename } from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';
import type { ClusterSpec, EffectContext, NodeHost, NextStart } from '../../../core/index.js';
import { launch } from '../launch.js';
import { processOf, textOf } from '../process.js';

/** What a program of etcd is started with. */
export interface Given {
  readonly args: readonly string[];
  /** Of its settings. */
  readonly env: Readonly<Record<string, string>>;
  /** What its configuration file says, where it has one: then nothing else counts. */
  readonly file?: Readonly<Record<string, unknown>>;
}

export interface Start {
  readonly given: Given;
  /** What its process was given; `undefined`: its configuration file has been changed since. */
  readonly before: Given | undefined;
  /** Why it may be given something else. */
  readonly unsure?: string;
}

/**
 * The next start of a member: where its machine starts it as it always did, by the word of its service, and of the process that
 * runs now.
 * @throws Error saying why that is not known
 */
export async function nextStartOf(host: NodeHost, cluster: ClusterSpec, ctx: EffectContext): Promise<Start> {
  if (host.lifecycle.usesServiceConfig === undefined) {
    const given = await withFile(host, launch(cluster, host.node.id), ctx);
    return { given, before: given };
  }
  const { pid, startedAt } = await processOf(host, cluster, ctx);
  const now = await byProcess(host, pid, ctx);
  const { unsure, ...next } = byService(now, await host.lifecycle.nextStart?.(ctx), startedAt);
  const file = fileOf(now);
  const changed = file === undefined ? 0 : Number(await textOf(host, ['stat', '-Lc', '%Y', file], ctx));
  return {
    given: await withFile(host, next, ctx),
    before: changed * 1000 > Date.parse(startedAt) ? undefined : await withFile(host, now, ctx),
    ...(unsure !== undefined && { unsure }),
  };
}

/** It is read anew at each start. */
export async function withFile(host: NodeHost, given: Given, ctx: EffectContext): Promise<Given> {
  const file = fileOf(given);
  if (file === undefined) return given;
  const text = await textOf(host, ['cat', file], ctx);
  // As etcd reads it: `yes` is a truth value.
  return { ...given, file: z.record(z.string(), z.unknown()).parse(parse(text, { version: '1.1' }) ?? {}) };
}

function byService(
  now: Given,
  next: NextStart | undefined,
  startedAt: string,
): Given & Pick<Start, 'unsure'> {
  if (next === undefined) return now;
  const { command, unread } = next;
  if (unread.length > 0) {
    const changed = unread.filter(({ changedAt }) => changedAt === undefined || changedAt > startedAt);
    const paths = changed.map(({ path }) => path).join(', ');
    return changed.length === 0
      ? now
      : { ...now, unsure: `${paths} could not be read and may have changed since etcd started` };
  }
  const env = settingsIn(Object.entries(next.env));
  // A program of others that starts it may add to what it is given.
  if (!isEtcd(command[0])) return { args: now.args, env: { ...now.env, ...env } };
  const args = command.slice(1);
  return { args: args.join(' ') === now.args.join(' ') ? now.args : args, env };
}

export const isEtcd = (program = ''): boolean => basename(program).startsWith('etcd');

export const settingsIn = (env: readonly (readonly [string, string])[]): Record<string, string> =>
  Object.fromEntries(env.filter(([name]) => name.startsWith('ETCD_')));

async function byProcess(host: NodeHost, pid: number, ctx: EffectContext): Promise<Given> {
  const [program = '', ...args] = await wordsOf(host, `/proc/${pid}/cmdline`, ctx);
  if (!isEtcd(program)) throw new Error(`process ${pid} is ${program}, not etcd`);
  const env = await wordsOf(host, `/proc/${pid}/environ`, ctx);
  const pairs = env.map(
    (word) => [word.slice(0, word.indexOf('=')), word.slice(word.indexOf('=') + 1)] as const,
  );
  return { args, env: settingsIn(pairs) };
}

/** Of a file in which each word ends with a zero byte, https://man7.org/linux/man-pages/man5/proc_pid_cmdline.5.html */
const wordsOf = async (host: NodeHost, path: string, ctx: EffectContext): Promise<string[]> =>
  (await textOf(host, ['cat', path], ctx)).replace(/\0$/, '').split('\0');

/** The configuration file that etcd was given, if any. */
function fileOf({ args, env }: Given): string | undefined {
  const flag = /^--?config-file(?:=(.*))?$/;
  const at = args.findLastIndex((arg) => flag.test(arg));
  const named = at < 0 ? env['ETCD_CONFIG_FILE'] : (flag.exec(args[at] ?? '')?.[1] ?? args[at + 1]);
  return named === '' ? undefined : named;
}

/** Whether a setting that is on or off is on: of a file, of the last flag, or of its variable, in this order. */
export function isOn({ args, env, file }: Given, name: string): boolean {
  if (file) return file[name] === true;
  const flag = args.findLast((arg) => [`-${name}`, `--${name}`].includes(arg.replace(/=.*/s, '')));
  const said = flag === undefined ? env[variableOf(name)] : (/=(.*)/s.exec(flag)?.[1] ?? 'true');
  // https://pkg.go.dev/strconv#ParseBool
  return ['1', 't', 'T', 'TRUE', 'true', 'True'].includes(said ?? '');
}

export const variableOf = (name: string): string => `ETCD_${name.toUpperCase().replaceAll('-', '_')}`;
