import { RollgateError } from '../../../core/index.js';
import type { Questions, SetupContext, SetupOptions } from '../../../adapters/discovery/setup/index.js';
import type { Invocation } from '../cli.js';
import { parseAddress, tlsFiles } from '../actions/discover.js';
import { collectAccess } from '../actions/host-access.js';
import { planUpgrade } from '../../kinds/rolling-upgrade/actions.js';
import { fileArguments } from '../options.js';
import { exitCodes } from '../print-error.js';
import { passwordPath, saveCluster, savePassword } from './files.js';
import { keepCluster } from './keep-cluster.js';
import { initializeTarget, requestedTargetHosts } from './target.js';
import { createQuestions } from './questions.js';
import { requireUserNames } from './install-access.js';

export type InitOptions = SetupOptions &
  SetupContext['tls'] & {
    readonly file: string;
    readonly overwrite?: boolean;
    readonly targetHosts?: string;
  };

export async function initialize(
  invocation: Invocation,
  args: readonly string[],
  given: InitOptions,
): Promise<number> {
  const address = parseAddress(args);
  const { env, signal } = invocation.context;
  const questions = createQuestions(invocation.context);
  const options = { ...given, adminUser: await chooseAdmin(questions, given) };
  const { file } = options;
  const targetHosts = requestedTargetHosts(options);
  questions.tell('Connecting to the cluster');
  // Import these lazily, because they load the database drivers.
  const { draftCluster, findExtensionPackages, grantAccess, offerPgpass, offerPoolerRules, SetupHosts } =
    await import('../../../adapters/discovery/setup/index.js');
  const ctx = { signal, heartbeat: () => undefined, runId: 'init' };
  const setup = { options, tls: tlsFiles(options), env, questions, ctx };
  const hosts = new SetupHosts(setup);
  const passwords = new Map<string, string>();
  const { name, spec, to, major, password } = await draftCluster(
    setup,
    hosts,
    address,
    ({ nodes }, account, secret) => {
      const path = passwordPath(
        env,
        account,
        nodes.map((node) => node.address),
      );
      passwords.set(path, secret);
      return path;
    },
  );
  if (targetHosts && major === undefined)
    throw new RollgateError(
      'USAGE',
      `--target-hosts requires a newer PostgreSQL major version, but ${options.to} is not one for ${name}`,
      'Specify a newer major version with --to, or omit --target-hosts.',
    );
  const kept =
    targetHosts && options.overwrite !== true
      ? await keepCluster(questions, file, { name, spec })
      : undefined;
  const cluster = kept ?? (await saveCluster(questions, file, { name, spec }, options.overwrite));
  const tls = cluster.settings['tls'] as
    { ca?: string; verifyHostname?: boolean; rejectUnauthorized?: boolean } | undefined;
  if (tls?.rejectUnauthorized === false)
    questions.tell(
      'The certificates of the servers are not verified. To verify them, replace rejectUnauthorized with ca in settings.tls.',
    );
  else if (tls?.verifyHostname === false)
    questions.tell(
      `Any certificate that ${tls.ca ?? ''} has signed is accepted. To verify host names too, remove settings.tls.verifyHostname.`,
    );
  for (const [path, secret] of passwords) {
    await savePassword(path, secret);
    questions.tell(`Saved the secret in ${path} (unencrypted, mode 0600). ${file} refers to that file.`);
  }

  const inPlace =
    major === undefined || targetHosts
      ? undefined
      : { to: major, extensions: await findExtensionPackages(setup, hosts.connected, cluster, major) };
  if (options.adminUser === undefined) {
    const flags = inPlace ? [` --to ${inPlace.to}`, ...inPlace.extensions].join(' --package ') : '';
    questions.tell(
      `No sudo rules are installed without --admin-user. To print them, run: rollgate host-access ${fileArguments({ file: [file] })}${flags}`,
    );
  } else {
    await grantAccess(setup, hosts.connected, cluster, (login) => collectAccess([cluster], login, inPlace));
    if (password !== undefined) await offerPgpass(setup, hosts.connected, cluster, password);
    // The setup of the target hosts adds these entries together with its own.
    if (!targetHosts) await offerPoolerRules(setup, hosts, cluster);
  }

  if (targetHosts)
    return initializeTarget(invocation, { setup, hosts, cluster, password, addresses: targetHosts }, options);

  questions.tell(`\nPlanning the upgrade of ${name} (dry run)`);
  const { refusals } = await planUpgrade(
    invocation,
    file,
    inPlace ? { to: inPlace.to, method: 'in-place' } : { to },
  );
  return refusals.every(({ acceptAs }) => acceptAs !== undefined) ? exitCodes.done : exitCodes.failed;
}

async function chooseAdmin(
  questions: Questions,
  { adminUser, login }: InitOptions,
): Promise<string | undefined> {
  const answer =
    adminUser ??
    (await questions.text('SSH user that can install sudo rules on the hosts', '--admin-user USER', 'none'));
  requireUserNames([answer, login]);
  return answer === 'none' ? undefined : answer;
}
