import { Command } from 'commander';
import type { z } from 'zod';
import { type ClusterSpec, RollgateError } from '../../../core/index.js';
import { routeRule, sudoers } from '../../../hosts/installed/access.js';
import { hostSettings, routingSettings } from '../../../registry/settings.js';
import { PostgresSettings } from '../../../systems/postgres/settings.js';
import { loadSpecs } from '../../spec/index.js';
import type { Cli } from '../cli.js';
import { fileOption } from '../options.js';
import { exitCodes } from '../print-error.js';

type Machine = z.infer<typeof hostSettings.installed>['machine'];

/** What somebody needs who logs in on a machine, and for what. */
interface Access {
  readonly nodes: string[];
  readonly routers: string[];
  readonly lines: Set<string>;
  /** What is to be done there once, beside the file. */
  readonly once: Set<string>;
}

export function hostAccessCommand(cli: Cli): Command {
  return new Command('host-access')
    .description(
      'Print the sudo rules that rollgate needs on each host.\n\nThe output is in sudoers format. Review the rules and install them on the listed hosts.',
    )
    .addOption(fileOption('the Cluster document').makeOptionMandatory())
    .option('--login <user>', 'SSH user for hosts that do not specify one in the cluster file', 'rollgate')
    .action(
      cli.action(async (run, options: { readonly file: readonly string[]; readonly login: string }) => {
        const files = new Map<string, Pick<Access, 'nodes' | 'routers' | 'once'>>();
        const { clusters } = await loadSpecs(options.file, run.plugins);
        for (const { nodes, routers, lines, once } of accessTo([...clusters.values()], options.login)) {
          const text = [...lines].map((line) => `${line}\n`).join('');
          const same = files.get(text) ?? { nodes: [], routers: [], once: new Set() };
          same.nodes.push(...nodes);
          same.routers.push(...routers);
          for (const each of once) same.once.add(each);
          files.set(text, same);
        }
        if (files.size === 0) {
          throw new RollgateError(
            'USAGE',
            'none of the nodes in the input files needs sudo rules',
            'Use this command only for hosts of kind "installed". Nodes on "local" hosts run as the same user as the worker.',
          );
        }
        const found = [...files].map(([text, { nodes, routers, once }]) => ({
          nodes,
          text,
          ...(once.size > 0 && { once: [...once] }),
          ...(routers.length > 0 && { routers }),
        }));
        const shown = found.map(
          ({ nodes, routers = [], text, once = [] }) =>
            `${once.map((each) => `# ${each}\n`).join('')}${
              text === ''
                ? ''
                : `# Install as /etc/sudoers.d/rollgate (mode 0440) on each host that runs: ${[...nodes, ...new Set(routers)].join(', ')}\n${text}`
            }`,
        );
        run.data(found, shown.join('\n').trimEnd());
        return exitCodes.done;
      }),
    );
}

/** One for each machine: a router may stand beside a node. */
function accessTo(clusters: readonly ClusterSpec[], login: string): Iterable<Access> {
  const machines = new Map<string, Access>();
  const add = (machine: Machine, text: (who: string) => string): Access => {
    const at = JSON.stringify(machine);
    const access = machines.get(at) ?? { nodes: [], routers: [], lines: new Set(), once: new Set() };
    for (const line of text(loginTo(machine) ?? login).split('\n')) if (line !== '') access.lines.add(line);
    machines.set(at, access);
    return access;
  };
  for (const { nodes, artifacts, routing, settings } of clusters) {
    const { manager, patroni } = PostgresSettings.safeParse(settings).data ?? {};
    const borrowsRoutes = manager === 'patroni' && patroni?.quickAcknowledgements === true;
    for (const node of nodes) {
      const { data: host } = hostSettings.installed.safeParse(node.host);
      if (!host) continue;
      add(host.machine, (who) => sudoers(who, host, artifacts)).nodes.push(node.id);
      if (borrowsRoutes) add(host.machine, routeRule);
    }
    for (const router of [routing].flat()) {
      const { data: pgbouncer } = routingSettings.pgbouncer.safeParse(router);
      const { data: haproxy } = routingSettings.haproxy.safeParse(router);
      if (pgbouncer) add(pgbouncer.machine, (who) => asUser(who, pgbouncer.user)).routers.push('PgBouncer');
      if (haproxy) {
        const { user, machine } = haproxy;
        const access = add(machine, (who) => (user === undefined ? '' : asUser(who, user)));
        // Its socket belongs to a group, and sudo has no part in that.
        const where = machine.kind === 'ssh' ? machine.destination : 'the HAProxy host';
        if (user === undefined)
          access.once.add(
            `To grant access to the HAProxy socket, run once on ${where}: usermod -aG haproxy ${loginTo(machine) ?? login}`,
          );
        else access.routers.push('HAProxy');
      }
    }
  }
  return machines.values();
}

const loginTo = (machine: Machine): string | undefined =>
  machine.kind === 'ssh' ? /^(.+)@/.exec(machine.destination)?.[1] : undefined;

const asUser = (who: string, user: string): string =>
  `${user === 'root' ? '# The next rule grants full root access, because the routing configuration sets `user: root`.\n' : ''}${who} ALL=(${user}) NOPASSWD: ALL`;
