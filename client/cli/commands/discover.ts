import { resolve } from 'node:path';
import { Command } from 'commander';
import { Document, isMap, isSeq } from 'yaml';
import { apiVersion, listed, RollgateError } from '../../../core/index.js';
import { Name, NodeName } from '../../../core/spec.js';
import type { Discovered, DiscoveredUpgrade } from '../../../worker/index.js';
import type { Cli } from '../cli.js';
import { exitCodes } from '../print-error.js';

interface DiscoverOptions {
  readonly name?: string;
  readonly login?: string;
  readonly sshConfig?: string;
  readonly to?: string;
  readonly major?: string;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

export function discoverCommand(cli: Cli): Command {
  return new Command('discover')
    .description(
      'print the cluster file of a running cluster: one node tells it, its machines are looked at; changes nothing. A password is taken from PGPASSWORD or ETCD_PASSWORD',
    )
    .argument(
      '<address...>',
      'postgres://user@host:5432, http://host:8008 of Patroni, or the client URL of an etcd member',
    )
    .option('--name <name>', 'of the cluster; default: what it calls itself')
    .option(
      '--to <version>',
      'where it is to go: what that needs is in the file, and in what host-access prints. With --major the new machines instead: host,host,… or name=host:port,…',
    )
    .option(
      '--major <version>',
      'of PostgreSQL, such as 18: the file has this cluster, the new one and the major version upgrade between them',
    )
    .option('--login <user>', 'who logs in on the machines by ssh; default: whom ssh takes')
    .option('--ssh-config <file>', 'another configuration of ssh than the usual one; an absolute path')
    .option('--ca <file>', 'for https: certificates of the authorities that are trusted')
    .option('--cert <file>', 'for https: certificate of this client')
    .option('--key <file>', 'for https: its key')
    .action(
      cli.action(async (run, words: readonly string[], options: DiscoverOptions) => {
        const { name, login, sshConfig, to, major, ca, cert, key } = options;
        // Workers run in a directory of their own.
        const tls = Object.fromEntries(
          Object.entries({ ca, cert, key }).flatMap(([what, file]) =>
            file === undefined ? [] : [[what, resolve(file)]],
          ),
        );
        // Loaded here alone, as for the command `worker`.
        const { discoverCluster, discoverUpgrade } = await import('../../../worker/index.js');
        const asked = {
          ...{ url: addressIn(words), tls, login, sshConfig, signal: run.context.signal },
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
            machines: machinesIn(to),
          });
          run.data(found, upgradeFile(found).trimEnd());
          open = questionsIn(found.source) + questionsIn(found.destination) + found.decide.length;
        }
        if (open > 0)
          run.log(`${open} thing${open === 1 ? '' : 's'} to decide: see the comments in the file`);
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
    `"${words.join(' ')}" is no address`,
    'Use postgres://user@host:5432, the REST API of Patroni, such as http://host:8008, or the client URL of an etcd member, such as https://host:2379.',
  );
}

function checkName(text: string): string {
  const parsed = Name.safeParse(text);
  if (parsed.success) return parsed.data;
  throw new RollgateError(
    'USAGE',
    `"${text}" is no name`,
    `Use ${parsed.error.issues[0]?.message ?? 'another'}.`,
  );
}

function checkVersion(to: string | undefined): string | undefined {
  if (to?.includes(',') !== true) return to;
  throw new RollgateError(
    'USAGE',
    `"${to}" is no version`,
    'Machines are named together with --major, such as --major 18.',
  );
}

function checkMajor(text: string): number {
  if (/^[1-9]\d$/.test(text)) return Number(text);
  throw new RollgateError(
    'USAGE',
    `"${text}" is no major version`,
    'Use its number alone, such as --major 18.',
  );
}

const machine = /^(?:([^=]+)=)?([a-z0-9](?:[\w.-]*[a-z0-9])?|\[[0-9a-f:]+\])(?::([1-9]\d{0,4}))?$/i;

function machinesIn(
  to: string | undefined,
): { id: string | undefined; host: string; port: number | undefined }[] {
  const remedy =
    'Name the machines of the new cluster: --to db-4,db-5,db-6; each may have a name and a port, as in new-1=10.0.1.4:5433.';
  if (to === undefined) throw new RollgateError('USAGE', '--major needs --to', remedy);
  return to.split(',').map((text) => {
    const [, id, host, port] = machine.exec(text.trim()) ?? [];
    // A version is what --to takes without --major.
    if (
      host === undefined ||
      /^\d+(\.\d+){0,2}$/.test(host) ||
      Number(port) > 65_535 ||
      !NodeName.optional().safeParse(id).success
    )
      throw new RollgateError('USAGE', `"${text}" is no machine`, remedy);
    return { id, host, port: port === undefined ? undefined : Number(port) };
  });
}

const questionsIn = (found: Discovered): number => found.decide.flat().length + (isAsked(found) ? 1 : 0);

/** What servers have said may have several lines. */
const asComment = (notes: readonly string[]): string =>
  notes.map((note) => ` decide: ${note.replace(/[\s\p{Cc}]+/gu, ' ')}`).join('\n');

/** Both clusters and the upgrade between them. */
function upgradeFile({ name, source, destination, spec, decide }: DiscoveredUpgrade): string {
  const document = new Document({ apiVersion, kind: 'StorageMigration', metadata: { name }, spec });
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
  ' A single node cannot be upgraded while it serves. To give it others, copy its entry for each new machine, then: rollgate grow FILE --add NODE NODE';

const layout = { lineWidth: 0, singleQuote: true };

const isAsked = ({ between: { clients, routers } }: Discovered): boolean =>
  clients.length + routers.length > 0;

/** With lines that are taken over without their `#`. */
function routingQuestion({ between: { clients, routers, isGuess } }: Discovered): string {
  const [first = '', ...others] = clients;
  const from = others.length > 3 ? `${first} and ${others.length} other hosts` : listed(clients);
  const kinds = [...new Set(routers.map((r) => (r.kind === 'haproxy' ? 'HAProxy' : 'PgBouncer')))];
  const seen = [
    ...(clients.length > 0 ? [`clients come from ${from}`] : []),
    ...(kinds.length > 0 ? [`beside the nodes ${listed(kinds)} runs`] : []),
  ];
  const example = { kind: 'pgbouncer', machine: { kind: 'ssh', destination: first }, writes: ['*'] };
  const routing = new Document({ routing: routers.length > 0 ? routers : [example] }).toString(layout);
  return [
    ` decide: ${seen.join(', and ')}. Is there a PgBouncer, a HAProxy or another router between clients and nodes?`,
    ' Where it is named here a run takes nodes out there before it stops them, and clients of a PgBouncer wait while the primary moves; one that is not named may leave them at the former primary (docs/routing.md).',
    ...(isGuess
      ? [
          " The file of PgBouncer may not be read yet: in place of '*' name the entries of its [databases] that lead here; or install what host-access prints, and run this again.",
        ]
      : []),
    ...(routers.some((router) => router['user'] === 'root')
      ? [
          ' Only root may use the socket of HAProxy, so `user: root` needs a sudo rule for full root access. To avoid that, give its `stats socket` the options `mode 660 group haproxy`, reload HAProxy, and run this again.',
        ]
      : []),
    ' Without one leave this as it is. With one, correct these lines and take the # away:',
    ...routing
      .trimEnd()
      .split('\n')
      .map((line) => `  ${line}`),
  ].join('\n');
}
