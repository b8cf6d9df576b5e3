import type { EffectContext, NodeHost } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import { type Given, isEtcd, settingsIn, variableOf, withFile } from '../next-version/given.js';
import { textOf } from '../process.js';

/** What the unit of a node that does not run would start. Each flag is one word: `--name` or `--name=value`. */
export interface UnitStart extends Given {
  readonly program: string;
}

/** @throws SYSTEM_REFUSED when that cannot be learned, HOST_UNKNOWN, and an Error where its configuration file cannot be read */
export async function unitStartOf(host: NodeHost, ctx: EffectContext): Promise<UnitStart> {
  const notKnown = (why: string, remedy: string) =>
    new RollgateError(
      'SYSTEM_REFUSED',
      `could not determine the startup configuration of ${host.node.id}: ${why}`,
      remedy,
    );
  const byUnit = 'Use a systemd unit that starts the etcd binary directly, or add this member manually.';
  const next = await host.lifecycle.nextStart?.(ctx);
  if (next === undefined) throw notKnown('the service is not a systemd unit', byUnit);
  const unread = next.unread.map(({ path }) => path).join(' ');
  if (unread !== '') {
    throw notKnown(
      `no permission to read ${unread}`,
      `Give the etcd user read access, for example: chgrp etcd ${unread}; chmod g+r ${unread}`,
    );
  }
  const [program = '', ...words] = withoutShell(next.command);
  if (!isEtcd(program))
    throw notKnown(
      program
        ? `the systemd unit starts ${program} instead of etcd`
        : 'the systemd unit has no start command',
      byUnit,
    );
  // It may pass over what it is given, and start the member when it is only to be tried.
  const head = await textOf(host, ['sh', '-c', 'head -c 2 "$(command -v "$0")"', program], ctx);
  if (head === '#!') throw notKnown(`${program} is a script, not the etcd binary`, byUnit);
  const given = { args: asFlags(words), env: settingsIn(Object.entries(next.env)) };
  return { program, ...(await withFile(host, given, ctx)) };
}

/** Some packages have `bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd"`. A shell that does more than that is left as it is. */
function withoutShell(command: readonly string[]): readonly string[] {
  const inner = /^\S*\/(?:ba)?sh -c (?:GOMAXPROCS=\S+ )?(?:exec )?([^$`;&|<>\\]+)$/.exec(
    command.join(' '),
  )?.[1];
  return inner?.replace(/["']/g, '').split(' ') ?? command;
}

/** etcd takes nothing but flags, so a word without a dash is the value of the one before. */
function asFlags(words: readonly string[]): string[] {
  const flags: string[] = [];
  for (const word of words) {
    const last = word.startsWith('-') ? undefined : flags.pop();
    flags.push(
      last === undefined ? word.replace(/^--?/, '--') : `${last}${last.includes('=') ? ' ' : '='}${word}`,
    );
  }
  return flags;
}

const nameOf = (flag: string): string => flag.slice('--'.length).replace(/=.*/s, '');

/** By the name of its flag; empty: it is not set. https://etcd.io/docs/v3.6/op-guide/configuration/ */
export function settingOf({ args, env, file }: Given, name: string): string {
  if (file === undefined) {
    const flag = args.findLast((arg) => nameOf(arg) === name);
    return flag === undefined ? (env[variableOf(name)] ?? '') : (/=(.*)/s.exec(flag)?.[1] ?? 'true');
  }
  const [, peer, key] = /^(peer-)?(.*-file|auto-tls)$/.exec(name) ?? [];
  const section = key === undefined ? file : file[`${peer ? 'peer' : 'client'}-transport-security`];
  const value = (section as Given['file'])?.[key ?? name];
  return typeof value === 'string' || typeof value === 'number' || value === true ? String(value) : '';
}

/** The same with other values. Ways to find the members are left out: etcd takes only one, and the list is given. */
export function withSettings(
  { args, env, file }: Given,
  values: Readonly<Record<string, string | boolean | readonly string[]>>,
): Given {
  const stays = (name: string): boolean => !(name in values) && !name.startsWith('discovery');
  if (file) {
    const kept = Object.entries(file).filter(([name]) => stays(name));
    return { args: [], env: {}, file: { ...Object.fromEntries(kept), ...values } };
  }
  const flagOf = (variable: string): string =>
    variable.slice('ETCD_'.length).toLowerCase().replaceAll('_', '-');
  return {
    args: [
      ...args.filter((arg) => stays(nameOf(arg))),
      ...Object.entries(values).map(([name, value]) => `--${name}=${String(value)}`),
    ],
    env: Object.fromEntries(Object.entries(env).filter(([name]) => stays(flagOf(name)))),
  };
}

export const memberNameOf = (given: Given): string => settingOf(given, 'name') || 'default';
