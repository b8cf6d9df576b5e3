import { Command, InvalidArgumentError } from 'commander';
import type { Cli } from '../cli.js';
import { fileOption } from '../options.js';

function parseMajor(text: string): string {
  if (/^[1-9]\d*$/.test(text)) return text;
  throw new InvalidArgumentError('Expected a major version such as 18.');
}

function parsePackage(name: string, others: readonly string[] = []): readonly string[] {
  if (/^[A-Za-z0-9][\w+.-]*\w$/.test(name)) return [...others, name];
  throw new InvalidArgumentError('Expected a package name such as postgresql-18-cron.');
}

export function hostAccessCommand(cli: Cli): Command {
  return new Command('host-access')
    .description(
      'Print the sudo rules that rollgate needs on each host.\n\nThe output is in sudoers format. Review the rules and install them on the listed hosts, or pass --admin-user.',
    )
    .addOption(fileOption('the Cluster document').makeOptionMandatory())
    .option('--login <user>', 'SSH user for hosts that do not specify one in the cluster file', 'rollgate')
    .option(
      '--to <major>',
      'Add the rules for an in-place upgrade to this PostgreSQL major version',
      parseMajor,
    )
    .option(
      '--package <name>',
      'With --to, an extension package of the new version; repeatable',
      parsePackage,
    )
    .option(
      '--admin-user <user>',
      'Install the rules through this SSH user, who can run any command with sudo',
    )
    .option('--sudo-password-file <file>', 'File that contains the sudo password of the admin user')
    .option('-y, --yes', 'With --admin-user, install the rules without a confirmation prompt')
    .action(cli.localAction(async () => (await import('../actions/host-access.js')).hostAccess));
}
