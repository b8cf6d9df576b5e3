import { type ClusterSpec, RollgateError } from '../../../core/index.js';
import type { RequiredAccess, SetupOptions } from '../../../adapters/discovery/setup/index.js';
import type { LocalInvocation } from '../cli.js';
import { createQuestions } from './questions.js';

export type InstallOptions = Pick<SetupOptions, 'adminUser' | 'sudoPasswordFile' | 'yes'> & {
  readonly login: string;
};

/** Installs the permissions for an existing cluster file, in the same sudoers files as `rollgate init`. */
export async function installAccess(
  { context }: LocalInvocation,
  cluster: ClusterSpec,
  access: readonly RequiredAccess[],
  options: InstallOptions,
): Promise<void> {
  // Import these lazily, because they load the database drivers.
  const { grantAccess, SetupHosts } = await import('../../../adapters/discovery/setup/index.js');
  const ctx = { signal: context.signal, heartbeat: () => undefined, runId: 'host-access' };
  const setup = {
    options: { ...options, to: 'latest' },
    tls: {},
    env: context.env,
    questions: createQuestions(context),
    ctx,
  };
  const connections = new SetupHosts(setup);
  const hosts = [];
  for (const { machine } of access) {
    if (machine.kind !== 'ssh')
      throw new RollgateError(
        'USAGE',
        `--admin-user requires SSH, but cluster ${cluster.name} has a host connection of kind "${machine.kind}"`,
        'Omit --admin-user, and install the printed rules yourself.',
      );
    const [, login = options.login, name = ''] = /^(?:(.+)@)?(.+)$/.exec(machine.destination) ?? [];
    requireUserNames([options.adminUser, login]);
    const asAdmin = { ...machine, destination: `${options.adminUser ?? login}@${name}` };
    hosts.push({ ...(await connections.connect(name, asAdmin)), machine, login });
  }
  await grantAccess(setup, hosts, cluster, () => access);
}

/** Account names become part of sudo rules. */
export function requireUserNames(users: readonly (string | undefined)[]): void {
  const invalid = users.find((user) => user !== undefined && !/^(?!ALL$)[a-z_][\w.-]*$/i.test(user));
  if (invalid !== undefined)
    throw new RollgateError(
      'USAGE',
      `invalid SSH user "${invalid}"`,
      'Specify a user name without a host, such as admin.',
    );
}
