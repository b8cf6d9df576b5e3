import { type NodeId, valueOf } from '../../../../core/index.js';
import { compareVersions } from '../../../../core/plan/version-path.js';
import type { Fact, FactName, NodeFacts, Unread } from '../../../../core/ports/safety.js';
import { isUnreachable, orUnknown } from '../../failures.js';
import { type Call, type Fields, orIfUnsupported, parseInfo, parsePairs } from '../connection.js';
import type { Valkey } from '../context.js';
import { hostOf } from '../host-files.js';
import { readOriginals } from '../overrides.js';
import { versionOf } from '../server.js';
import { commandLineDirectives, type Directive, readDirectives } from './directives.js';
import { canonicalName, isImmutable, isSecret, treatmentOf } from './reviewed-settings.js';
import { type Replies, tryStart } from './trial.js';
import { fileOfNextStart } from '../config-file.js';
import { canonicalRules, ruleParts } from './acl-rules.js';

type Values = Map<FactName, string | undefined>;

/** Reads the settings, users and modules that a node uses now, and those that its next start would load. */
export async function readNodeFacts(v: Valkey, node: NodeId): Promise<NodeFacts> {
  const [config, users, text] = await v.onNode(node, (call) =>
    Promise.all([call<string[]>('CONFIG', 'GET', '*'), readUsers(v, call), call('INFO', 'all')]),
  );
  const info = parseInfo(text);
  const directory = parsePairs(config)['dir'] ?? '/';
  const files = await orUnknown(readNextStart(v, node, info, directory), v.ctx);
  const { directives = [], hasCommandLine = true } = valueOf(files) ?? {};
  const start =
    files.kind === 'known' ? await orUnknown(tryStart(v, node, info, directory, directives), v.ctx) : files;
  const trial = valueOf(start);
  const saved = typeof trial === 'object' ? trial : undefined;
  const current = valuesOf({ config, users: users ?? saved?.users ?? [], modules: text });
  const next = saved ? valuesOf(saved) : current;
  const version = versionOf(info);
  const unread: Unread[] = [];
  if (saved) {
    allowForFileLimit(current, next, directives);
    unread.push(...allowForVersion([version, saved.version], current, next, directives));
  }
  const originals = await readOriginals(v, node);
  for (const values of [current, next]) {
    for (const [name, original] of originals) values.set(`setting/${name}`, original);
    // Cluster mode ignores this setting, and only some versions report it as 1.
    if (v.settings.clusterMode) values.delete('setting/databases');
  }

  const facts: Record<FactName, Fact> = renamedCommands(directives);
  for (const name of new Set([...current.keys(), ...next.keys()])) {
    const fact = describeFact(name, current.get(name), directives);
    const cause = mayBeSetAtRuntime(name, text) ? 'runtime' : 'edit';
    const changes = fact.treatment !== 'ignore' && fact.value !== next.get(name);
    facts[name] = changes ? { ...fact, isDefault: false, next: { value: next.get(name), cause } } : fact;
  }
  if (start.kind === 'unknown')
    unread.push({ what: 'what the next start would load', reason: start.reason, kinds: [] });
  if (!hasCommandLine && Object.values(facts).some((fact) => fact.next))
    unread.push({
      what: 'command-line options, which override the files',
      reason: 'host.service.start does not run the server directly',
    });
  if (!users) unread.push(unreadUsers(v, saved !== undefined));
  return {
    facts,
    unread,
    version,
    // Before 7.2, `ACL LIST` derives the command rules from the commands of its version.
    notation: compareVersions(version, '7.2') < 0 ? version : '',
    startFailure: typeof trial === 'string' ? trial : undefined,
  };
}

const unreadUsers = ({ settings }: Valkey, areFilesKnown: boolean): Unread => ({
  what: areFilesKnown ? 'users that were changed at runtime' : 'users',
  reason: `user ${settings.user} cannot run ACL LIST (grant +acl|list)`,
  kinds: areFilesKnown ? [] : ['user'],
});

/** Returns `undefined` if the command is denied or renamed. The dry run keeps the denial out of `ACL LOG`. */
async function readUsers({ settings }: Valkey, call: Call): Promise<string[] | undefined> {
  try {
    const verdict = await orIfUnsupported(call('ACL', 'DRYRUN', settings.user, 'ACL', 'LIST'), 'OK');
    return verdict === 'OK' ? await call<string[]>('ACL', 'LIST') : undefined;
  } catch (error) {
    if (isUnreachable(error)) throw error;
    return undefined;
  }
}

interface NextStart {
  readonly directives: readonly Directive[];
  readonly hasCommandLine: boolean;
}

async function readNextStart(v: Valkey, node: NodeId, info: Fields, directory: string): Promise<NextStart> {
  const file = info['config_file'];
  const command = await readCommandLine(v, node, file);
  if (!file && !command) throw new Error('the server has no configuration file');
  const directives = [
    ...(file ? await readDirectives(v, node, await fileOfNextStart(v, node, file), directory) : []),
    ...commandLineDirectives(command ?? []),
  ];
  return {
    directives,
    hasCommandLine: command !== undefined,
  };
}

/** The server overwrites its command line with a process title, so only the service definition has the options. */
async function readCommandLine(v: Valkey, node: NodeId, file = ''): Promise<readonly string[] | undefined> {
  const { lifecycle } = hostOf(v, node);
  const custom = lifecycle.startCommand?.(v.ctx);
  if (!custom) return (await lifecycle.nextStart?.(v.ctx))?.command;
  // The options before the configuration file belong to a launcher such as sudo or start-stop-daemon.
  const server = custom.findIndex((word) => /(^|\/)(valkey|redis)-server$/.test(word));
  return server >= 0 && custom.includes(file, server)
    ? custom.slice(custom.indexOf(file, server))
    : undefined;
}

function valuesOf({ config, users, modules }: Replies): Values {
  const values: Values = new Map();
  for (const [name, value] of Object.entries(parsePairs(config)))
    values.set(
      `setting/${canonicalName(name)}`,
      name === 'client-output-buffer-limit' ? value?.replace('slave', 'replica') : value,
    );
  for (const [, name = '', ...rules] of users.map((line) => line.split(' ')))
    values.set(`user/${name}`, canonicalRules(rules));
  for (const [, name = ''] of modules.matchAll(/module:name=([^,]+)/g))
    values.set(`module/${name}`, 'loaded');
  return values;
}

/**
 * The upgrade of another node on the host can already have replaced the binary. Between two versions, only a setting
 * that the files define can be compared, so this removes the other differences from `next`.
 */
function allowForVersion(
  [running, installed = running]: readonly [string, string | undefined],
  current: Values,
  next: Values,
  directives: readonly Directive[],
): Unread[] {
  if (installed === running) return [];
  const configured = new Set<string>(directives.map(({ name }) => `setting/${canonicalName(name)}`));
  for (const name of new Set([...current.keys(), ...next.keys()])) {
    if (!current.has(name)) next.delete(name);
    else if (!configured.has(name)) next.set(name, current.get(name));
  }
  const reason = `${installed} was already installed for a node that still ran ${running} when it was checked`;
  return [{ what: 'unsaved changes, and edited users and modules', reason }];
}

/** A server lowers `maxclients` to fit its limit on open files. */
function allowForFileLimit(current: Values, next: Values, directives: readonly Directive[]): void {
  const configured = Number(directives.findLast(({ name }) => name === 'maxclients')?.value ?? 10_000);
  const inUse = Number(current.get('setting/maxclients'));
  // The server reserves 32 descriptors, and a limit is usually a round number or one less.
  const isLowered =
    inUse < configured && [32, 33].some((n) => (inUse + n) % 1024 === 0 || (inUse + n) % 1000 === 0);
  next.set('setting/maxclients', String(isLowered ? inUse : configured));
}

/** The server does not report renamed commands. A new name serves as a password. */
const renamedCommands = (directives: readonly Directive[]): Record<FactName, Fact> =>
  Object.fromEntries(
    directives
      .filter(({ name }) => name === 'rename-command')
      .map(({ value }) => value.toLowerCase().replaceAll(/["']/g, '').split(/\s+/))
      .map(([command = '', value = '']) => [
        `setting/rename-command.${command}`,
        { value, treatment: 'block' },
      ]),
  );

const builtInModules: readonly FactName[] = ['module/lua', 'module/vectorset'];

function describeFact(fact: FactName, value: string | undefined, directives: readonly Directive[]): Fact {
  if (fact.startsWith('user/'))
    return {
      value,
      treatment: 'block',
      portable: value?.replace(/(^| )[+&-]\S*/g, '').trim(),
      ...(value && { parts: ruleParts(value) }),
    };
  if (fact.startsWith('module/'))
    return { value, treatment: 'block', isPublic: true, isDefault: builtInModules.includes(fact) };
  const name = fact.slice('setting/'.length);
  return {
    value,
    treatment: treatmentOf(name),
    isPublic: !isSecret.test(name),
    isDefault: !directives.some((directive) => directive.name === name),
  };
}

/** Whether the server has executed a command that can change the fact. Redis 6.2 does not count subcommands. */
function mayBeSetAtRuntime(fact: FactName, info: string): boolean {
  const hasRun = (commands: string): boolean =>
    new RegExp(`^cmdstat_(config.resetstat|${commands}):calls=[1-9]`, 'm').test(info);
  if (fact.startsWith('module/')) return hasRun('module|module.(un)?load(ex)?');
  if (fact.startsWith('user/') && hasRun('acl|acl.(set|del)user')) return true;
  // `requirepass` is the password of the default user.
  const isSettable =
    fact === 'user/default' ||
    (fact.startsWith('setting/') && !isImmutable.test(fact.slice('setting/'.length)));
  return isSettable && hasRun('config|config.set');
}
