import { z } from 'zod';
import { type ClusterSpec, type Obstacle, RollgateError } from '../../../core/index.js';
import { type Machine, outputOf } from '../clone/machine.js';
import type { Member } from '../clone/members.js';
import { columnOf } from '../server/query.js';
import { isManaged, type Sessions, settingsOf } from '../server/sessions.js';
import { ownSettingObstacles } from '../standby/machine-needs.js';
import type { Manager } from '../standby/site.js';
import type { PatroniClient } from './client.js';
import { ignoreSlots } from './ignore-slots.js';
import {
  binDirectories,
  ctl,
  type Given,
  givenTo,
  listMembers,
  misfits,
  replicationLogin,
} from './joiner.js';
import { inItsWords, sideObstacles, synchronous } from './migration.js';
import { isOn, isStrict, isSynchronous, SharedSettings } from './status.js';

/**
 * A Patroni that finds data, and no cluster of its scope in the store, makes one of that data. It makes no roles then, and takes its
 * settings from `bootstrap.dcs`. https://patroni.readthedocs.io/en/latest/existing_data.html
 */
export function patroniAsManager(deps: {
  readonly client: PatroniClient;
  readonly sessions: Sessions;
}): Manager {
  return {
    async given(machine) {
      const given = await requireGiven(machine);
      const key = 'postgresql.pg_hba';
      const rules = z
        .array(z.string())
        .safeParse(given.value(key) ?? given.value(`bootstrap.dcs.${key}`)).data;
      const configDir = given.word('postgresql.config_dir');
      return {
        places: binDirectories(given),
        conninfo: replicationLogin(given),
        hostRules: rules?.join('\n'),
        hasFilesElsewhere: configDir !== undefined && configDir !== given.word('postgresql.data_dir'),
      };
    },
    async obstacles({ source, destination }, primary, machines) {
      const found = isManaged(source) ? await sideObstacles(deps, 'source', source) : [];
      if (!isManaged(destination)) return found;
      const givens = await Promise.all(
        machines.map(async (machine) => ({ machine, given: await requireGiven(machine) })),
      );
      const scope = givens[0]?.given.word('scope') ?? 'the same scope on all target nodes';
      for (const { machine, given } of givens)
        found.push(...(await nodeObstacles(destination, primary, machine, given, scope)));
      return [...new Map(found.map((o) => [o.message, o])).values()];
    },
    inItsWords: ({ source }, obstacle) =>
      inItsWords(obstacle, isManaged(source) ? source.nodes.map((n) => n.id) : []),
    spare: (cluster, type, names, wanted) => ignoreSlots(deps.client, cluster, { type, names }, wanted),
    async forget(machine, identity) {
      const given = await requireGiven(machine);
      const listing = await outputOf(
        machine,
        'query the DCS with patronictl',
        ctl(given, 'list', '--extended'),
      );
      if (!listing.includes(`(${identity})`)) return;
      const scope = given.word('scope') ?? '';
      // What it asks: the scope, whether one is sure, and the leader where that has not given its lock back.
      const input = [scope, 'Yes I am aware', /^\| (\S+) .*\| Leader /m.exec(listing)?.[1] ?? '', ''].join(
        '\n',
      );
      await outputOf(machine, `remove scope ${scope} from the DCS with patronictl`, {
        ...ctl(given, 'remove', scope),
        input,
      });
    },
  };
}

async function requireGiven(machine: Machine): Promise<Given> {
  const next = await machine.host.lifecycle.nextStart?.(machine.ctx);
  const given = next && (await givenTo(machine, next));
  if (given) return given;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `could not find a patroni command in the service definition of ${machine.id}`,
    'Run patroni directly from a systemd unit, with configuration files that the PostgreSQL system user can read.',
  );
}

/** Debian's package enables the unit, and a machine may be restarted in the hours in which its data directory is empty. */
async function bootObstacles({ id, host, ctx }: Machine): Promise<Obstacle[]> {
  if (!(await host.lifecycle.nextStart?.(ctx))?.isAtBoot) return [];
  return [
    {
      code: 'PATRONI_JOINER',
      node: id,
      message: `Patroni on ${id} starts at boot, so a reboot during the copy would bootstrap an empty cluster`,
      remedy:
        'Disable the Patroni unit with systemctl disable. Enable it again after the run has created the replicas.',
    },
  ];
}

/** Patroni reads YAML 1.1, in which `on` and `no` are booleans. */
const FirstSettings = SharedSettings.extend({ pause: z.unknown().optional().transform(isOn) });
const Parameters = z.record(z.string(), z.coerce.string()).catch({});

async function nodeObstacles(
  destination: ClusterSpec,
  primary: Member,
  machine: Machine,
  given: Given,
  scope: string,
): Promise<Obstacle[]> {
  const { id } = machine;
  const place = `${given.file ?? 'the Patroni environment variables'} on ${id}`;
  const { data: shared = { pause: false }, error } = FirstSettings.safeParse(
    given.value('bootstrap.dcs') ?? {},
  );
  const ofAll = Parameters.parse(given.value('bootstrap.dcs.postgresql.parameters'));
  const { user } = settingsOf(destination);
  const [superuser = 'postgres', rewind] = ['superuser', 'rewind'].map((who) =>
    given.word(`postgresql.authentication.${who}.username`),
  );
  const roles = await primary.on((client) => columnOf<string>(client, 'SELECT rolname::text FROM pg_roles'));
  const wrong = [
    ...(await misfits(destination, machine, given, scope)),
    ...(superuser === user
      ? []
      : [
          `Patroni's superuser is ${superuser}, but a cluster that is fenced during the upgrade accepts connections only from ${user}`,
        ]),
    ...(rewind === undefined || roles.includes(rewind)
      ? []
      : [`the rewind role ${rewind} does not exist in the source cluster`]),
    ...(ofAll['wal_level'] === 'logical'
      ? []
      : ['bootstrap.dcs.postgresql.parameters must set wal_level: logical']),
    ...(error?.issues ?? []).map(({ path }) => `${['bootstrap.dcs', ...path].join('.')} is invalid`),
    ...(shared.standby_cluster ? ['bootstrap.dcs must not contain standby_cluster'] : []),
    ...(shared.pause ? ['bootstrap.dcs must not enable pause'] : []),
    ...(isSynchronous(shared) && isStrict(shared)
      ? ['synchronous_mode_strict would block all commits until the replicas are created']
      : []),
  ];
  if (wrong.length === 0) {
    const { stdout, failure } = await listMembers(machine, given);
    if (failure !== undefined) wrong.push(failure);
    else if (!stdout.includes('(uninitialized)'))
      wrong.push(
        `scope ${scope} already exists in the DCS (the target cluster needs an unused scope, and Patroni must be stopped on all target nodes)`,
      );
  }
  const parameters = { ...ofAll, ...Parameters.parse(given.value('postgresql.parameters')) };
  const message = `Patroni on ${id} cannot create ${destination.name} from a copy of the source cluster: ${wrong.join('; ')}`;
  const remedy = `Correct ${place}, or correct the cluster file.`;
  return [
    ...(wrong.length > 0 ? [{ code: 'PATRONI_JOINER', node: id, message, remedy }] : []),
    ...(await bootObstacles(machine)),
    ...synchronous(destination, shared).map((o) => ({
      ...o,
      remedy:
        'Remove synchronous_mode from bootstrap.dcs. If the source cluster uses synchronous replication, rollgate enables the mode when you finalize the upgrade. Alternatively, set observe.synchronousReverse to false and use --accept reverse-asynchronous.',
    })),
    ...ownSettingObstacles(id, place, parameters, primary),
  ];
}
