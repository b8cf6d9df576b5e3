import { resolve } from 'node:path';
import {
  type ClusterSpec,
  type EffectContext,
  nodeSpec,
  RollgateError,
  type ToolResult,
} from '../../../core/index.js';
import type { StorageView } from '../../../core/ports/storage.js';
import type { WantedStorage } from '../../../core/spec.js';
import { program } from '../../../shell/load-script.js';
import { machineOf, runCloneJob, runOn } from '../clone/machine.js';
import type { ShortScript } from '../server/job.js';
import { serverOf } from '../server/primary.js';
import { settingsOf } from '../server/sessions.js';
import type { ReplicaDependencies } from '../upgrade/replica.js';

export type StorageDependencies = Pick<ReplicaDependencies, 'sessions' | 'host'>;

const scripts = {
  look: program(import.meta.url, './look.sh'),
  inspect: program(import.meta.url, './inspect.sh'),
  'log-in': program(import.meta.url, './log-in.sh'),
  begin: program(import.meta.url, './begin.sh'),
  copy: program(import.meta.url, './copy.sh'),
  rest: program(import.meta.url, './rest.sh'),
  'keep-sums': program(import.meta.url, './keep-sums.sh'),
  make: program(import.meta.url, './make.sh'),
  compare: program(import.meta.url, './compare.sh'),
  feed: program(import.meta.url, './feed.sh'),
  'cut-over': program(import.meta.url, './cut-over.sh'),
  drop: program(import.meta.url, './drop.sh'),
  forget: program(import.meta.url, './forget.sh'),
};
type Name = keyof typeof scripts;
type More = Omit<ShortScript, 'script' | 'args'>;

/** One node during one effect: its server, and the scripts of this folder on its machine. Each gets the data directory first. */
export type Site = ReturnType<typeof siteOf>;

export function siteOf(deps: StorageDependencies, cluster: ClusterSpec, node: string, ctx: EffectContext) {
  const spec = nodeSpec(cluster, node);
  const host = deps.host(spec);
  const machine = machineOf(host, ctx);
  const data = resolve(machine.dataDir);
  const { user, database } = settingsOf(cluster);
  const attempt = (name: Name, args: readonly string[], more: More = {}) =>
    runOn(machine, { script: scripts[name], args: [data, ...args], ...more });
  const linesOf = (name: Name, { code, stdout, stderr }: ToolResult): string[] => {
    if (code === 0) return stdout.split('\n').slice(0, -1);
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `storage operation "${name}" failed on ${node} with exit code ${code}: ${stderr.trim().slice(-1500)}`,
      `Fix the error on the host of ${node}, then retry.`,
    );
  };
  const read = async (name: Name, args: readonly string[], more?: More) =>
    linesOf(name, await attempt(name, args, more));
  return {
    ...serverOf(deps.sessions, cluster, node),
    spec,
    data,
    ctx,
    attempt,
    read,
    async change(name: Name, args: readonly string[], more?: More) {
      ctx.heartbeat({ node, kind: name });
      await host.lock.claim(ctx);
      return read(name, args, more);
    },
    /** A change that takes as long as there is data. */
    async job(name: Name, args: readonly string[]) {
      ctx.heartbeat({ node, kind: name });
      const env = { PGUSER: user, PGDATABASE: database };
      const job = { script: scripts[name], args, env, isIdentifiedByArgs: name === 'copy' };
      return linesOf(
        name,
        await runCloneJob({ ...machine, dataDir: data }, `${data}.rollgate-storage-job`, job),
      );
    },
  };
}

export const directoryOf = ({ directory }: WantedStorage): string =>
  directory === undefined ? '' : resolve(directory);

/** As the control file has it; empty: as they are. */
export const checksumsOf = ({ checksums }: WantedStorage): string =>
  checksums === undefined ? '' : String(Number(checksums));

/** What tells one change from another. */
export const wantedOf = (to: WantedStorage): string =>
  JSON.stringify({ directory: directoryOf(to) || undefined, checksums: to.checksums });

interface Disks {
  readonly view: StorageView;
  readonly isCutOver: boolean;
  /** Of the change that is under way, as are the next two; empty without one. */
  readonly wanted: string;
  readonly run: string;
  /** Where the node was read last. */
  readonly position: string;
}

export async function readDisks(site: Site, to: WantedStorage): Promise<Disks> {
  const lines = await site.read('look', [directoryOf(to)]);
  const [real = '', checksums = '', where, stage, wanted = '', run = '', position = '', made = ''] = lines;
  const isCutOver = stage === 'cut-over';
  if (checksums === '' && !isCutOver) {
    throw new RollgateError(
      'HOST_UNKNOWN',
      `could not read ${real} with pg_controldata on ${site.node}`,
      'Install pg_controldata in the same directory as the postgres binary, and check the data directory in the cluster file.',
    );
  }
  const isWanted = where === 'there' && ['', checksums].includes(checksumsOf(to));
  const pages = { '': 'not readable', '0': 'without checksums' }[checksums] ?? 'with checksums';
  const serves = isWanted || (isCutOver && wanted === wantedOf(to)) ? 'new' : 'old';
  const hasOther = stage !== 'none';
  // The first thing that a removal takes is the note that both storages are whole.
  const isOldPartial = serves === 'new' && hasOther && made === '';
  return {
    view: { serves, name: `${real}, ${pages}`, hasOther, ...(isOldPartial && { isOldPartial }) },
    isCutOver,
    wanted,
    run,
    position,
  };
}
