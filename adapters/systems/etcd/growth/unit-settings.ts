import type { EffectContext, NodeHost } from '../../../../core/index.js';
import { RollgateError } from '../../../../core/index.js';
import {
  type EtcdConfig,
  isEtcd,
  etcdVariables,
  envVariableName,
  withConfigFile,
} from '../next-version/startup-config.js';
import { runOnHost } from '../process.js';

/** Each flag is normalized to `--name` or `--name=value`. */
export interface UnitConfig extends EtcdConfig {
  readonly program: string;
}

/**
 * @throws SYSTEM_REFUSED if the configuration cannot be determined, HOST_UNKNOWN, or Error if the
 * configuration file is unreadable.
 */
export async function readUnitConfig(host: NodeHost, ctx: EffectContext): Promise<UnitConfig> {
  const undetermined = (reason: string, remedy: string) =>
    new RollgateError(
      'SYSTEM_REFUSED',
      `could not determine the startup configuration of ${host.node.id}: ${reason}`,
      remedy,
    );
  const unitRemedy = 'Use a systemd unit that starts the etcd binary directly, or add this member manually.';
  const next = await host.lifecycle.nextStart?.(ctx);
  if (next === undefined) throw undetermined('the service is not a systemd unit', unitRemedy);
  const unread = next.unread.map(({ path }) => path).join(' ');
  if (unread !== '') {
    throw undetermined(
      `no permission to read ${unread}`,
      `Give the etcd user read access, for example: chgrp etcd ${unread}; chmod g+r ${unread}`,
    );
  }
  const [program = '', ...args] = unwrapShell(next.command);
  if (!isEtcd(program))
    throw undetermined(
      program
        ? `the systemd unit starts ${program} instead of etcd`
        : 'the systemd unit has no start command',
      unitRemedy,
    );
  // A wrapper script might ignore its arguments and start the real member during the configuration check.
  const head = await runOnHost(host, ['sh', '-uc', 'head -c 2 "$(command -v "$0")"', program], ctx);
  if (head === '#!') throw undetermined(`${program} is a script, not the etcd binary`, unitRemedy);
  const config = { args: normalizeFlags(args), env: etcdVariables(Object.entries(next.env)) };
  return { program, ...(await withConfigFile(host, config, ctx)) };
}

/**
 * Unwraps commands such as `bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd"`, which some packages use. A command
 * with any other shell syntax is returned unchanged.
 */
function unwrapShell(command: readonly string[]): readonly string[] {
  const inner = /^\S*\/(?:ba)?sh -c (?:GOMAXPROCS=\S+ )?(?:exec )?([^$`;&|<>\\]+)$/.exec(
    command.join(' '),
  )?.[1];
  return inner?.replace(/["']/g, '').split(' ') ?? command;
}

/**
 * Normalizes arguments to `--name=value`. etcd has no positional arguments, so a word without a dash belongs
 * to the preceding flag.
 *
 * A value that contains spaces may arrive as several words, which are joined again.
 */
function normalizeFlags(args: readonly string[]): string[] {
  const flags: string[] = [];
  for (const word of args) {
    const previousFlag = word.startsWith('-') ? undefined : flags.pop();
    if (previousFlag === undefined) flags.push(word.replace(/^--?/, '--'));
    else if (previousFlag.includes('=')) flags.push(`${previousFlag} ${word}`);
    else flags.push(`${previousFlag}=${word}`);
  }
  return flags;
}

const flagName = (flag: string): string => flag.slice('--'.length).replace(/=.*/s, '');

/**
 * Returns a setting by its flag name, or an empty string if it is not set. A configuration file nests the TLS
 * settings in `peer-transport-security` and `client-transport-security`. See
 * https://etcd.io/docs/v3.6/op-guide/configuration/.
 */
export function settingOf({ args, env, file }: EtcdConfig, name: string): string {
  if (file === undefined) {
    const flag = args.findLast((arg) => flagName(arg) === name);
    return flag === undefined ? (env[envVariableName(name)] ?? '') : (/=(.*)/s.exec(flag)?.[1] ?? 'true');
  }
  const [, peer, key] = /^(peer-)?(.*-file|auto-tls)$/.exec(name) ?? [];
  const section = key === undefined ? file : file[`${peer ? 'peer' : 'client'}-transport-security`];
  const value = (section as EtcdConfig['file'])?.[key ?? name];
  return typeof value === 'string' || typeof value === 'number' || value === true ? String(value) : '';
}

/**
 * Discovery settings are removed, because etcd rejects them in combination with the `initial-cluster` that
 * the caller sets.
 */
export function withSettings(
  { args, env, file }: EtcdConfig,
  values: Readonly<Record<string, string | boolean | readonly string[]>>,
): EtcdConfig {
  const isKept = (name: string): boolean => !(name in values) && !name.startsWith('discovery');
  if (file) {
    const kept = Object.entries(file).filter(([name]) => isKept(name));
    return { args: [], env: {}, file: { ...Object.fromEntries(kept), ...values } };
  }
  const flagOf = (variable: string): string =>
    variable.slice('ETCD_'.length).toLowerCase().replaceAll('_', '-');
  return {
    args: [
      ...args.filter((arg) => isKept(flagName(arg))),
      ...Object.entries(values).map(([name, value]) => `--${name}=${String(value)}`),
    ],
    env: Object.fromEntries(Object.entries(env).filter(([name]) => isKept(flagOf(name)))),
  };
}

export const memberNameOf = (config: EtcdConfig): string => settingOf(config, 'name') || 'default';
