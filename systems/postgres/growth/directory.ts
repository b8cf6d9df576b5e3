import type { HostLookup, LaunchSpec } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import {
  changeHost,
  type CloneJob,
  failedOn,
  linesOf,
  type Machine,
  outputOf,
  realPath,
  runCloneJob,
} from '../clone/machine.js';
import type { Tablespace } from '../clone/members.js';
import type { Place } from '../clone/prerequisites.js';

const work = program(import.meta.url, './work.sh');
const look = program(import.meta.url, './look.sh');
const copy = program(import.meta.url, './copy.sh');
const inPlace = program(import.meta.url, './put-in-place.sh');
const keepOwn = program(import.meta.url, './keep-own.sh');
const backupsEnd = program(import.meta.url, './end-backups.sh');
const linksAside = program(import.meta.url, './links-aside.sh');

export interface Disks {
  /** Where the configuration files lie now that the node has had in its data directory. */
  readonly own: string;
  readonly places: readonly Place[];
}

export async function lookAtDisks(machine: Machine, tablespaces: readonly Tablespace[]): Promise<Disks> {
  const args = [machine.dataDir, ...tablespaces.flatMap((t) => [t.link, t.location])];
  const said = await outputOf(machine, 'inspect the disks', { script: look, args });
  const [[, own = ''] = [], ...places] = linesOf(said).map((line) => line.split('\t'));
  return {
    own,
    places: places.map(([, link = '', path = '', whose, how = '', entries, device = '', free]) => ({
      link,
      path,
      how,
      device,
      isOwn: whose === 'own',
      entries: Number(entries),
      freeBytes: Number(free),
    })),
  };
}

/** Whatever works on the copy is a job in one place, so that it ends what worked on it before. */
async function onCopy(machine: Machine, what: string, job: CloneJob): Promise<void> {
  const { id, dataDir } = machine;
  const create = { script: `${work}\nmkdir -p -m 700 "$work" && printf %s "$work/job"`, args: [dataDir] };
  const directory = await changeHost(machine, `create a working directory next to ${dataDir}`, create);
  const result = await runCloneJob(machine, directory, job);
  if (result.code !== 0) throw failedOn(id, what, result);
}

interface Backup {
  readonly bin: string;
  readonly options: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly tablespaces: readonly Tablespace[];
  readonly places: readonly Place[];
}

/** Leave a whole copy beside the data directory. @throws SYSTEM_REFUSED */
export function makeCopy(
  machine: Machine,
  { bin, options, env, tablespaces, places }: Backup,
): Promise<void> {
  const staged = places
    .filter((p) => p.link !== '.')
    .map(({ link, path }) => ({ link, to: `${path}.rollgate-growth` }));
  const mappings = staged.map(({ link, to }) => {
    const from = tablespaces.find((t) => t.link === link)?.location;
    if (from === undefined) return `--waldir=${to}`;
    return `--tablespace-mapping=${[from, to].map((path) => path.replaceAll('=', '\\=')).join('=')}`;
  });
  const args = [bin, ...staged.map((s) => s.to), '--', ...options, ...mappings];
  return onCopy(machine, 'take a base backup', { script: copy, args, env, isIdentifiedByArgs: true });
}

export const discardCopy = (machine: Machine): Promise<void> =>
  onCopy(machine, 'remove the incomplete base backup', { script: `${work}\ndiscard`, args: [] });

/** @param autoConf may hold a password */
export async function putInPlace(machine: Machine, autoConf: string): Promise<void> {
  await changeHost(machine, 'move the base backup into place', {
    script: inPlace,
    args: [machine.dataDir],
    input: autoConf,
  });
}

/** Remove the little that is left beside the data directory once there is no copy. */
export async function endWork(machine: Machine): Promise<void> {
  await changeHost(machine, 'remove the working directory', {
    script: `${work}\nrm -rf "$work"`,
    args: [machine.dataDir],
  });
}

export const keepConfiguration = (machine: Machine): Promise<void> =>
  onCopy(machine, 'save the configuration files', { script: keepOwn, args: [] });

/** A Patroni that is stopped during its copy may leave the process behind that streams the log, and that never ends. */
export async function endBackups(machine: Machine): Promise<void> {
  await changeHost(machine, 'stop the base backup', { script: backupsEnd, args: [machine.dataDir] });
}

/** Set the data of a stopped node aside, on all its disks. @returns where it is, if there was any */
export async function setAside(
  hostOf: HostLookup,
  machine: Machine,
  suffix: string,
  launch: LaunchSpec,
): Promise<{ kept?: string }> {
  const { host, spec, dataDir, ctx } = machine;
  await host.lock.claim(ctx);
  // A local host would rename a link itself, and the node would be made anew on the disk that it has left.
  const real = host.lifecycle.usesServiceConfig ? dataDir : await realPath(machine, dataDir);
  const there = real === dataDir ? host : hostOf({ ...spec, host: { ...spec.host, dataDir: real } });
  if (!host.lifecycle.usesServiceConfig)
    await outputOf(machine, `inspect ${real}`, {
      script: '[ ! -d "$1" ] || rmdir --ignore-fail-on-non-empty "$1"',
      args: [real],
    });
  const aside = await there.data.moveAside(suffix, launch, ctx);
  await there.data.create(ctx);
  const [kept] = linesOf(
    await outputOf(machine, 'move the tablespace and WAL directories aside', {
      script: linksAside,
      args: [aside, suffix],
    }),
  );
  return kept === undefined ? {} : { kept };
}
