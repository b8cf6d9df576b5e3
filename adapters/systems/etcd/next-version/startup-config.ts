import { basename } from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';
import type { ClusterSpec, EffectContext, NodeHost, NextStart } from '../../../../core/index.js';
import { launch } from '../launch.js';
import { findUnmanagedProcess, requireProcess, runOnHost } from '../process.js';

export interface EtcdConfig {
  readonly args: readonly string[];
  /** The `ETCD_*` environment variables. */
  readonly env: Readonly<Record<string, string>>;
  /** The parsed configuration file, if any. With a file, etcd ignores all flags and variables. */
  readonly file?: Readonly<Record<string, unknown>>;
}

export interface StartupConfigs {
  readonly next: EtcdConfig;
  /**
   * The configuration of the running process, or undefined if its configuration file has changed since it
   * started.
   */
  readonly current: EtcdConfig | undefined;
  /** The reason why the next start may differ from `next`. */
  readonly caveat?: string;
  /** Whether a script supplies flags or variables, which `next` then assumes to be unchanged. */
  readonly isScripted?: boolean;
  /** `unmanaged`: rollgate did not start the process. `missing`: none was found, and `current` is the same as `next`. */
  readonly process?: 'unmanaged' | 'missing';
}

/**
 * Returns a member's current and next configuration. If a service manager starts the member, they are derived
 * from the running process and the service definition.
 * @throws Error if the configuration cannot be determined.
 */
export async function readStartupConfigs(
  host: NodeHost,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<StartupConfigs> {
  // Without a service manager, rollgate starts etcd itself with the command line from `launch`.
  const own = host.lifecycle.usesServiceConfig ? undefined : launch(cluster, host.node.id);
  const isLinux = process.platform === 'linux';
  if (own && (!isLinux || (await host.lifecycle.status(own, ctx)).kind !== 'running')) {
    const next = await withConfigFile(host, own, ctx);
    const pid = isLinux ? await findUnmanagedProcess(host) : undefined;
    if (pid === undefined) return { next, current: next, process: 'missing' };
    const current = await withConfigFile(host, await readProcessConfig(host, pid, ctx), ctx);
    return { next, current, process: 'unmanaged' };
  }
  const { pid, startedAt } = await requireProcess(host, cluster, ctx);
  const running = await readProcessConfig(host, pid, ctx);
  const service = own ? undefined : await host.lifecycle.nextStart?.(ctx);
  const { caveat, ...next } = own
    ? { ...own, caveat: undefined }
    : predictConfig(running, service, startedAt);
  const file = configFilePath(running);
  const modifiedSeconds =
    file === undefined ? 0 : Number(await runOnHost(host, ['stat', '-Lc', '%Y', file], ctx));
  return {
    next: await withConfigFile(host, next, ctx),
    current:
      modifiedSeconds * 1000 > Date.parse(startedAt) ? undefined : await withConfigFile(host, running, ctx),
    ...(caveat !== undefined && { caveat }),
    ...(!own && !isEtcd(service?.command[0]) && { isScripted: true }),
  };
}

/** etcd reads the configuration file on every start. */
export async function withConfigFile(
  host: NodeHost,
  config: EtcdConfig,
  ctx: EffectContext,
): Promise<EtcdConfig> {
  const file = configFilePath(config);
  if (file === undefined) return config;
  const text = await runOnHost(host, ['cat', file], ctx);
  // etcd parses YAML 1.1, in which `yes` is a boolean.
  return { ...config, file: z.record(z.string(), z.unknown()).parse(parse(text, { version: '1.1' }) ?? {}) };
}

/**
 * Predicts the next configuration from the service definition. Falls back to that of the running process if
 * the definition is missing or partly unreadable.
 */
function predictConfig(
  running: EtcdConfig,
  next: NextStart | undefined,
  startedAt: string,
): EtcdConfig & Pick<StartupConfigs, 'caveat'> {
  if (next === undefined) return running;
  const { command, unread } = next;
  // The running process still reflects the unreadable environment files, unless they changed after it
  // started.
  if (unread.length > 0) {
    const changed = unread.filter(({ changedAt }) => changedAt === undefined || changedAt > startedAt);
    const paths = changed.map(({ path }) => path).join(', ');
    return changed.length === 0
      ? running
      : { ...running, caveat: `${paths} could not be read and may have changed since etcd started` };
  }
  const env = etcdVariables(Object.entries(next.env));
  // A wrapper may add flags or variables, so keep those of the running process.
  if (!isEtcd(command[0])) return { args: running.args, env: { ...running.env, ...env } };
  const args = command.slice(1);
  // `command` may split an argument that contains spaces, so prefer the process's exact arguments if they
  // match.
  return { args: args.join(' ') === running.args.join(' ') ? running.args : args, env };
}

export const isEtcd = (binary = ''): boolean => basename(binary).startsWith('etcd');

export const etcdVariables = (env: readonly (readonly [string, string])[]): Record<string, string> =>
  Object.fromEntries(env.filter(([name]) => name.startsWith('ETCD_')));

async function readProcessConfig(host: NodeHost, pid: number, ctx: EffectContext): Promise<EtcdConfig> {
  const [binary = '', ...args] = await readNulSeparated(host, `/proc/${pid}/cmdline`, ctx);
  if (!isEtcd(binary)) throw new Error(`process ${pid} is ${binary}, not etcd`);
  const env = await readNulSeparated(host, `/proc/${pid}/environ`, ctx);
  const pairs = env.map(
    (entry) => [entry.slice(0, entry.indexOf('=')), entry.slice(entry.indexOf('=') + 1)] as const,
  );
  return { args, env: etcdVariables(pairs) };
}

/** See https://man7.org/linux/man-pages/man5/proc_pid_cmdline.5.html. */
const readNulSeparated = async (host: NodeHost, path: string, ctx: EffectContext): Promise<string[]> =>
  (await runOnHost(host, ['cat', path], ctx)).replace(/\0$/, '').split('\0');

function configFilePath({ args, env }: EtcdConfig): string | undefined {
  const flag = /^--?config-file(?:=(.*))?$/;
  const index = args.findLastIndex((arg) => flag.test(arg));
  const path = index < 0 ? env['ETCD_CONFIG_FILE'] : (flag.exec(args[index] ?? '')?.[1] ?? args[index + 1]);
  return path === '' ? undefined : path;
}

export function isEnabled({ args, env, file }: EtcdConfig, name: string): boolean {
  if (file) return file[name] === true;
  const flag = args.findLast((arg) => [`-${name}`, `--${name}`].includes(arg.replace(/=.*/s, '')));
  const value = flag === undefined ? env[envVariableName(name)] : (/=(.*)/s.exec(flag)?.[1] ?? 'true');
  // These are the true values of https://pkg.go.dev/strconv#ParseBool.
  return ['1', 't', 'T', 'TRUE', 'true', 'True'].includes(value ?? '');
}

export const envVariableName = (name: string): string => `ETCD_${name.toUpperCase().replaceAll('-', '_')}`;
