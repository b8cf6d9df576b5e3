import { isDeepStrictEqual } from 'node:util';
import { type ClusterSpec, listed, RollgateError } from '../../../core/index.js';
import { anyReleaseRules, supportsRegExpRules } from '../../hosts/installed/any-release-rules.js';
import { InstalledHostSettings } from '../../hosts/installed/settings.js';
import { trySsh } from '../../shell/host-keys.js';
import { loadScript } from '../../shell/load-script.js';
import type { HostConnection } from '../../shell/settings.js';
import type { SetupContext } from '../../systems/setup-context.js';
import { requireLogin, type SetupHost } from './hosts.js';
import { outputLines } from '../../shell/output.js';

const grantScript = loadScript(import.meta.url, './grant-access.sh');

/** The permissions that `rollgate host-access` lists for one host. */
export interface RequiredAccess {
  readonly machine: HostConnection;
  readonly nodes: readonly string[];
  readonly lines: Iterable<string>;
  readonly groups: Iterable<string>;
}

interface Grant {
  readonly host: SetupHost;
  readonly file: string;
  readonly rules: string;
  readonly groups: readonly string[];
}

/** Validates the sudo rules on every host, shows what is missing, and installs it after one confirmation. */
export async function grantAccess(
  setup: SetupContext,
  hosts: readonly SetupHost[],
  cluster: ClusterSpec,
  accessFor: (login: string) => readonly RequiredAccess[],
): Promise<void> {
  const { options, questions } = setup;
  const pending: Grant[] = [];
  const hostsByChange = new Map<string, string[]>();
  for (const grant of await collectGrants(setup, hosts, cluster, accessFor)) {
    const changes = await runGrant(setup, 'check', grant);
    if (changes.length > 0) pending.push(grant);
    for (const text of changes.map((change) => describeChange(change, grant, options.adminUser ?? '')))
      hostsByChange.set(text, [...(hostsByChange.get(text) ?? []), grant.host.name]);
  }
  if (pending.length === 0) {
    questions.tell('The hosts already grant the required permissions.');
    return;
  }
  for (const [change, names] of hostsByChange)
    questions.tell(`\nOn ${listed(names)}, rollgate will ${change}`);
  if (!(options.yes ?? (await questions.confirm('Make these changes on the hosts?', '--yes')))) {
    questions.tell('No permissions were changed.');
    return;
  }
  for (const grant of pending) {
    const { machine, login, name } = grant.host;
    const changes = await runGrant(setup, 'apply', grant);
    // A shared SSH connection keeps the groups from its login. The request fails if there is no such connection.
    if (machine.kind === 'ssh' && changes.some((change) => change.startsWith('group ')))
      await trySsh(machine, ['-O', 'stop']);
    await requireLogin(
      machine,
      `Authorize your SSH key for ${login} on ${name}, and check AllowUsers and AllowGroups in sshd_config.`,
    );
    questions.tell(`Granted the permissions to ${login} on ${name}`);
  }
}

async function collectGrants(
  { ctx }: SetupContext,
  hosts: readonly SetupHost[],
  cluster: ClusterSpec,
  accessFor: (login: string) => readonly RequiredAccess[],
): Promise<Grant[]> {
  const grants: Grant[] = [];
  for (const host of hosts) {
    const { login } = host;
    const access = accessFor(login).find(({ machine }) => isDeepStrictEqual(machine, host.machine));
    if (!access || login === 'root') continue;
    const { stdout } = await host.scripts.asLogin()('sudo -V', [], ctx);
    const laterReleases = cluster.nodes
      .filter(({ id }) => access.nodes.includes(id) && supportsRegExpRules(stdout.toString()))
      .flatMap((node) => anyReleaseRules(login, InstalledHostSettings.parse(node.host), cluster.artifacts));
    // sudo applies the last matching rule, so the file must sort after any that requires a password. A proxy
    // has its own file, because the operator may refer to the host of a node by another name.
    const name = `zz-rollgate-${cluster.name}-${login}${access.nodes.length > 0 ? '' : '-proxy'}`;
    grants.push({
      host,
      file: `/etc/sudoers.d/${name.replace(/[^\w-]/g, '_')}`,
      rules: [...new Set([...access.lines, ...laterReleases])].map((line) => `${line}\n`).join(''),
      groups: [...access.groups],
    });
  }
  return grants;
}

async function runGrant(
  { options, ctx }: SetupContext,
  action: 'check' | 'apply',
  { host, file, rules, groups }: Grant,
): Promise<string[]> {
  const args = [action, host.login, options.adminUser ?? '', file, rules, ...groups];
  const { code, stdout, stderr } = await host.scripts.asLogin()(grantScript, args, ctx);
  if (code === 0) return outputLines(stdout);
  throw new RollgateError(
    'HOST_INSTALL_FAILED',
    `could not ${action} the permissions of ${host.login} on ${host.name}: ${stderr}`,
    'The sudo rules of this host have not changed. Fix the problem and repeat the command.',
  );
}

function describeChange(change: string, { host, file, rules }: Grant, admin: string): string {
  if (change === 'account')
    return `create the account ${host.login} and authorize the SSH keys of ${admin} for it.`;
  return change === 'rules'
    ? `write these sudo rules, which visudo has checked, to ${file}:\n${rules}`
    : `add ${host.login} to the ${change}.`;
}
