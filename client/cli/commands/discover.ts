import { resolve } from 'node:path';
import { Command, Option } from 'commander';
import { Document, isMap, isSeq } from 'yaml';
import { counted, plural } from '../../../core/format.js';
import { apiVersion, listed, RollgateError } from '../../../core/index.js';
import { Name, NodeName } from '../../../core/spec.js';
import type { Discovered, DiscoveredUpgrade } from '../../../worker/index.js';
import { kindName, selectedTargetHosts } from '../../spec/former-spellings.js';
import type { Cli } from '../cli.js';
import { exitCodes } from '../print-error.js';

interface DiscoverOptions {
  readonly name?: string;
  readonly login?: string;
  readonly sshConfig?: string;
  readonly to?: string;
  readonly targetHosts?: string;
  readonly major?: string;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

export function discoverCommand(cli: Cli): Command {
  return new Command('discover')
    .description(
      'Generate a cluster file from a running cluster.\n\nrollgate reads the cluster topology from one node, inspects each host, and prints the configuration as YAML. This command is read-only.\n\nSet the database password in the PGPASSWORD or ETCD_PASSWORD environment variable.',
    )
    .argument('<address...>', 'PostgreSQL URI, Patroni REST API URL or etcd client URL')
    .option('--name <name>', 'Cluster name (default: detected)')
    .option(
      '--to <version>',
      'Target version of a rolling upgrade; adds the settings needed to install that version',
    )
    .option(
      '--major <version>',
      'Configure a PostgreSQL major upgrade to this version, such as 18; prints both Cluster documents and a MajorUpgrade document',
    )
    .addOption(
      new Option(
        '--target-hosts <hosts>',
        'With --major, the hosts of the target cluster as a comma-separated list of [name=]host[:port]',
      ).conflicts('to'),
    )
    .option('--login <user>', 'SSH user (default: from your SSH configuration)')
    .option('--ssh-config <file>', 'SSH configuration file (absolute path)')
    .option('--ca <file>', 'CA bundle for HTTPS')
    .option('--cert <file>', 'Client certificate for HTTPS')
    .option('--key <file>', 'Client private key for HTTPS')
    .action(
      cli.action(async (run, words: readonly string[], options: DiscoverOptions) => {
        const { name, login, sshConfig, to, major, ca, cert, key } = options;
        if (major === undefined && options.targetHosts !== undefined)
          throw new RollgateError(
            'USAGE',
            '--target-hosts requires --major',
            'Specify the target major version, such as --major 18.',
          );
        // Workers run in a directory of their own.
        const tls = Object.fromEntries(
          Object.entries({ ca, cert, key }).flatMap(([what, file]) =>
            file === undefined ? [] : [[what, resolve(file)]],
          ),
        );
        // Loaded here alone, as for the command `worker`.
        const { discoverCluster, discoverUpgrade } = await import('../../../worker/index.js');
        const asked = {
          url: addressIn(words),
          tls,
          login,
          sshConfig,
          signal: run.context.signal,
          name: name === undefined ? undefined : checkName(name),
        };
        let open: number;
        if (major === undefined) {
          const found = await discoverCluster({ ...asked, to: checkVersion(to) });
          run.data(found, clusterFile(found).trimEnd());
          open = questionsIn(found);
        } else {
          const found = await discoverUpgrade({
            ...asked,
            major: checkMajor(major),
            machines: machinesIn(selectedTargetHosts(options)),
          });
          run.data(found, upgradeFile(found).trimEnd());
          open = questionsIn(found.source) + questionsIn(found.destination) + found.decide.length;
        }
        if (open > 0)
          run.log(
            `${counted(open, 'item needs', 'items need')} your review. See the TODO comments in the generated file.`,
          );
        return exitCodes.done;
      }),
    );
}

/** `etcd https://db-1:2379` says the same as the URL alone. */
function addressIn(words: readonly string[]): URL | string {
  const text = words.at(-1) ?? '';
  // As psql takes it, also with several hosts.
  if (/^(postgres(ql)?:\/\/|\w+ *= *\S)/.test(text) && words.length <= 2) return text;
  if (URL.canParse(text) && words.length <= 2) return new URL(text);
  throw new RollgateError(
    'USAGE',
    `invalid address "${words.join(' ')}"`,
    'Specify a PostgreSQL URI (postgres://user@host:5432), a Patroni REST API URL (http://host:8008) or an etcd client URL (https://host:2379).',
  );
}

function checkName(text: string): string {
  const parsed = Name.safeParse(text);
  if (parsed.success) return parsed.data;
  throw new RollgateError(
    'USAGE',
    `invalid cluster name "${text}"`,
    `Specify ${parsed.error.issues[0]?.message ?? 'a different name'}.`,
  );
}

function checkVersion(to: string | undefined): string | undefined {
  if (to?.includes(',') !== true) return to;
  throw new RollgateError(
    'USAGE',
    `invalid version "${to}"`,
    'Pass a single version to --to. To list the hosts for a major upgrade, use --major 18 --target-hosts HOST,HOST.',
  );
}

function checkMajor(text: string): number {
  if (/^[1-9]\d$/.test(text)) return Number(text);
  throw new RollgateError(
    'USAGE',
    `invalid major version "${text}"`,
    'Specify only the major version number, such as --major 18.',
  );
}

const machine = /^(?:([^=]+)=)?([a-z0-9](?:[\w.-]*[a-z0-9])?|\[[0-9a-f:]+\])(?::([1-9]\d{0,4}))?$/i;

function machinesIn(
  to: string | undefined,
): { id: string | undefined; host: string; port: number | undefined }[] {
  const remedy =
    'List the hosts of the target cluster, such as --target-hosts db-4,db-5,db-6. Each entry can include a node name and a port, as in new-1=10.0.1.4:5433.';
  if (to === undefined) throw new RollgateError('USAGE', '--major requires --target-hosts', remedy);
  return to.split(',').map((text) => {
    const [, id, host, port] = machine.exec(text.trim()) ?? [];
    // A version is what --to takes without --major.
    if (
      host === undefined ||
      /^\d+(\.\d+){0,2}$/.test(host) ||
      Number(port) > 65_535 ||
      !NodeName.optional().safeParse(id).success
    )
      throw new RollgateError('USAGE', `invalid target host "${text}"`, remedy);
    return { id, host, port: port === undefined ? undefined : Number(port) };
  });
}

const questionsIn = (found: Discovered): number => found.decide.flat().length + (isAsked(found) ? 1 : 0);

/** What servers have said may have several lines. */
const asComment = (notes: readonly string[]): string =>
  notes.map((note) => ` TODO: ${note.replace(/[\s\p{Cc}]+/gu, ' ')}`).join('\n');

/** Both clusters and the upgrade between them. */
function upgradeFile({ name, source, destination, spec, decide }: DiscoveredUpgrade): string {
  const document = new Document({ apiVersion, kind: kindName('StorageMigration'), metadata: { name }, spec });
  if (decide.length > 0) document.commentBefore = asComment(decide);
  return [clusterFile(source, null), clusterFile(destination, null), document.toString(layout)].join('---\n');
}

/**
 * With a comment wherever somebody has to decide.
 * @param ifSingle what is said of a cluster that has one node
 */
export function clusterFile(found: Discovered, ifSingle: string | null = ofSingleNode): string {
  const { name, spec, decide } = found;
  const document = new Document({ apiVersion, kind: 'Cluster', metadata: { name }, spec });
  const nodes = document.getIn(['spec', 'nodes']);
  if (isSeq(nodes)) {
    nodes.items.forEach((node, i) => {
      const notes = decide[i] ?? [];
      if (isMap(node) && notes.length > 0) node.commentBefore = asComment(notes);
    });
    if (nodes.items.length === 1) nodes.comment = ifSingle;
  }
  if (isAsked(found)) document.comment = routingQuestion(found);
  return document.toString(layout);
}

const ofSingleNode =
  ' A single node cannot be upgraded in place without downtime. To add replicas, copy the node entry for each new host, then run: rollgate grow FILE --add NODE NODE';

const layout = { lineWidth: 0, singleQuote: true };

const isAsked = ({ between: { clients, routers } }: Discovered): boolean =>
  clients.length + routers.length > 0;

/** With lines that are taken over without their `#`. */
function routingQuestion({ between: { clients, routers, isGuess } }: Discovered): string {
  const [first = '', ...others] = clients;
  const from = others.length > 3 ? `${first} and ${others.length} other hosts` : listed(clients);
  const kinds = [...new Set(routers.map((r) => (r.kind === 'haproxy' ? 'HAProxy' : 'PgBouncer')))];
  const seen = [
    ...(clients.length > 0 ? [`Clients connect from ${from}.`] : []),
    ...(kinds.length > 0
      ? [`${listed(kinds)} ${plural(kinds.length, 'is', 'are')} running on the database hosts.`]
      : []),
  ];
  const example = { kind: 'pgbouncer', machine: { kind: 'ssh', destination: first }, writes: ['*'] };
  const routing = new Document({ routing: routers.length > 0 ? routers : [example] }).toString(layout);
  return [
    ` TODO: Check whether clients connect through PgBouncer, HAProxy or another proxy. ${seen.join(' ')}`,
    ' If you list the proxy under `routing`, rollgate stops routing traffic to each node before stopping the node, and pauses PgBouncer clients during a switchover. An unlisted proxy may keep sending clients to the old primary. See docs/routing.md.',
    ...(isGuess
      ? [
          ` The PgBouncer configuration file could not be read. Replace '*' with the [databases] entries that point to this cluster, or install the sudo rules from "rollgate host-access" and run "rollgate discover" again.`,
        ]
      : []),
    ...(routers.some((router) => router['user'] === 'root')
      ? [
          ' Only root can access the HAProxy socket, and `user: root` requires a sudo rule that grants full root access. To avoid this rule, add `mode 660 group haproxy` to the `stats socket` line, reload HAProxy, and run "rollgate discover" again.',
        ]
      : []),
    ' If clients connect directly, no change is needed. Otherwise, uncomment and adjust the following lines:',
    ...routing
      .trimEnd()
      .split('\n')
      .map((line) => `  ${line}`),
  ].join('\n');
}
