import { isDeepStrictEqual } from 'node:util';
import type { ClusterSpec } from '../../../core/index.js';
import { detectRouters } from '../../routers/discover.js';
import { PgbouncerSettings } from '../../routers/pgbouncer/settings.js';
import { routerHost } from '../../routers/router-host.js';
import { loadScript } from '../../shell/load-script.js';
import type { SetupContext } from '../../systems/setup-context.js';
import type { SetupHost } from './hosts.js';

const pgpassScript = loadScript(import.meta.url, './pgpass.sh');

export const findPoolers = (hosts: readonly SetupHost[], { routing }: ClusterSpec) =>
  [routing].flat().flatMap((router) => {
    const { data: pooler } = PgbouncerSettings.safeParse(router);
    const host = hosts.find(({ machine }) => isDeepStrictEqual(machine, pooler?.machine));
    return pooler && host ? { pooler, host } : [];
  });

/** Offers to store the database password on each PgBouncer host, whose watchdog must find the primary without a worker. */
export async function offerPgpass(
  { options, questions, ctx }: SetupContext,
  hosts: readonly SetupHost[],
  cluster: ClusterSpec,
  password: string,
): Promise<void> {
  const poolers = [];
  for (const { pooler, host } of findPoolers(hosts, cluster)) {
    const shell = routerHost(`PgBouncer on ${host.name}`, host.scripts.as(pooler.user));
    // Before clients resume, the host also logs in through the load balancer to which their entry points.
    const managed = [...pooler.writes, ...pooler.reads];
    const entries = (await detectRouters(host.machine, host.name, ctx, () => host.scripts))
      .flatMap((router) => router.entries)
      .filter((entry) => managed.includes(entry.name) && /^[\w.-]+$/.test(entry.host));
    const addresses = [
      ...cluster.nodes.map(({ address }) => address),
      ...entries.map((entry) => `${entry.host}:${entry.port}`),
    ];
    const run = (action: 'list' | 'add', secret = ''): Promise<string> =>
      shell.query(pgpassScript, [action, pooler.login.user, secret, ...addresses], ctx);
    poolers.push({ pooler, host, run, lacksPassword: (await run('list')) !== '' });
  }
  // Patroni can overwrite `.pgpass` on replicas only, so the primary's host needs the file as soon as it is demoted.
  if (!poolers.some(({ lacksPassword }) => lacksPassword)) return;
  const files = poolers.map(({ pooler, host }) => `~${pooler.user}/.pgpass-rollgate on ${host.name}`);
  const roles = [...new Set(poolers.map(({ pooler }) => pooler.login.user))];
  const change = `the password of ${roles.join(', ')} in ${[...new Set(files)].join(', ')}`;
  const question = `Each PgBouncer host must log in to the nodes of ${cluster.name} to find the primary. Store ${change}?`;
  if (!(options.writePgpass ?? (await questions.confirm(question, '--write-pgpass or --no-write-pgpass'))))
    return;
  for (const { run } of poolers) await run('add', password.replace(/[\\:]/g, '\\$&'));
  questions.tell(`Stored ${change}`);
}
