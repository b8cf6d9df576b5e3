import { z } from 'zod';
import { type ClusterSpec, type Obstacle, RollgateError } from '../../../core/index.js';
import { type Machine, outputOf, wordsOf } from '../growth/machine.js';
import type { Member } from '../growth/members.js';
import { runScript } from '../server/job.js';
import { columnOf } from '../server/query.js';
import { isManaged, type Sessions, settingsOf } from '../server/sessions.js';
import { ownSettingObstacles } from '../standby/machine-needs.js';
import type { Manager } from '../standby/site.js';
import type { PatroniClient } from './client.js';
import { ignoreSlots } from './ignore-slots.js';
import { ctl, type Given, givenTo, misfits, replicationLogin } from './joiner.js';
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
      const binDir = given.word('postgresql.bin_dir');
      const key = 'postgresql.pg_hba';
      const rules = z
        .array(z.string())
        .safeParse(given.value(key) ?? given.value(`bootstrap.dcs.${key}`)).data;
      const configDir = given.word('postgresql.config_dir');
      return {
        places: binDir ? [binDir] : (given.env['PATH'] ?? '').split(':'),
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
      const scope = givens[0]?.given.word('scope') ?? 'that of the others';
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
        'ask the store of its Patroni',
        ctl(given, 'list', '--extended'),
      );
      if (!listing.includes(`(${identity})`)) return;
      const scope = given.word('scope') ?? '';
      // What it asks: the scope, whether one is sure, and the leader where that has not given its lock back.
      const input = [scope, 'Yes I am aware', /^\| (\S+) .*\| Leader /m.exec(listing)?.[1] ?? '', ''].join(
        '\n',
      );
      await outputOf(machine, `remove ${scope} from the store of its Patroni`, {
        ...ctl(given, 'remove', scope),
        input,
      });
    },
  };
}

async function requireGiven(machine: Machine): Promise<Given> {
  const next = await machine.host.nextStart?.(machine.spec, machine.ctx);
  const given = next && (await givenTo(machine, next));
  if (given) return given;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `the service of ${machine.id} does not show how it starts patroni`,
    'Let a unit of systemd start patroni itself, with files that its user may read.',
  );
}

/** Debian's package enables the unit, and a machine may be restarted in the hours in which its data directory is empty. */
async function bootObstacles({ id, host, spec, ctx }: Machine): Promise<Obstacle[]> {
  if (!(await host.nextStart?.(spec, ctx))?.isAtBoot) return [];
  return [
    {
      ...{ code: 'PATRONI_JOINER', node: id },
      message: `Patroni of ${id} starts with its machine: after a restart during the copy it would make an empty cluster there`,
      remedy: 'Disable its unit (systemctl disable), and enable it again when the run has made the replicas.',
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
  const { id, host, spec, ctx } = machine;
  const place = `${given.file ?? 'the environment of Patroni'} on the machine of ${id}`;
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
      : [`its superuser is ${superuser}, not ${user}, whom alone a closed side lets in`]),
    ...(rewind === undefined || roles.includes(rewind)
      ? []
      : [`the source has not its role for rewind, ${rewind}`]),
    ...(ofAll['wal_level'] === 'logical'
      ? []
      : ['bootstrap.dcs.postgresql.parameters has not wal_level: logical']),
    ...(error?.issues ?? []).map(({ path }) => `${['bootstrap.dcs', ...path].join('.')} cannot be read`),
    ...(shared.standby_cluster ? ['bootstrap.dcs has a standby_cluster'] : []),
    ...(shared.pause ? ['bootstrap.dcs has pause'] : []),
    ...(isSynchronous(shared) && isStrict(shared)
      ? ['with synchronous_mode_strict no commit would end before the replicas are made']
      : []),
  ];
  if (wrong.length === 0) {
    const { code, stdout, stderr } = await runScript(host, spec, ctl(given, 'list', '--extended'), ctx);
    // Lines before the last may quote the file.
    if (code !== 0)
      wrong.push(`patronictl list fails: ${wordsOf(stderr.trim().split('\n').at(-1) ?? '') || 'no answer'}`);
    else if (!stdout.includes('(uninitialized)'))
      wrong.push(
        `its store has a cluster ${scope} already; it needs a scope of its own, and none of its units may run`,
      );
  }
  const parameters = { ...ofAll, ...Parameters.parse(given.value('postgresql.parameters')) };
  const message = `Patroni of ${id} would not make ${destination.name} of a copy: ${wrong.join('; ')}`;
  return [
    ...(wrong.length > 0
      ? [{ code: 'PATRONI_JOINER', node: id, message, remedy: `Correct ${place}, or the cluster file.` }]
      : []),
    ...(await bootObstacles(machine)),
    ...synchronous(destination, shared).map((o) => ({
      ...o,
      remedy:
        "Take synchronous_mode out of bootstrap.dcs: where the source's commits wait for a replica, the acceptance turns it on. Or set observe.synchronousReverse to false and accept reverse-asynchronous.",
    })),
    ...ownSettingObstacles(id, place, parameters, primary),
  ];
}
