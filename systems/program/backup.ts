import { randomUUID } from 'node:crypto';
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type {
  Backup,
  BackupFacet,
  ClusterSpec,
  EffectContext,
  GroupId,
  GroupView,
  NodeId,
} from '../../core/index.js';
import { groupsIn, RollgateError, valueOf } from '../../core/index.js';
import { ifExists } from '../../util/errors.js';
import { digestFile, flush, keptBackup, publishBackup } from '../backup-file.js';
import { type AdapterDependencies, callAdapter } from './adapter.js';
import type { Look } from './observe.js';

/** Everything is read and written; the activity itself may take 15 minutes. */
const saveMs = 14 * 60_000;

/**
 * The adapter writes the file, and what it is can be told: its size and its SHA-256. Whether anything can be restored from it
 * is not tried. Several groups get a file each, `<path>.<group>.part`, and at `path` a list of them that `sha256sum --check` reads.
 */
export const createSave =
  (deps: AdapterDependencies, look: Look): BackupFacet['save'] =>
  async (cluster, path, ctx) => {
    const adapter = { ...deps, cluster, ctx };
    const save = (group: GroupId, to: string): Promise<Backup> =>
      once(cluster, to, ctx, async (partial) => {
        const { node, end } = sourceIn((await look(cluster, ctx, group)).groups[0], group);
        const limits = { timeoutMs: saveMs };
        const { applied, content } = await callAdapter(adapter, node, 'backup', { path: partial }, limits);
        if (end !== undefined && (applied ?? -1) < end) {
          const last = applied === undefined ? 'an unreported log entry' : `log entry ${applied}`;
          throw unusable(
            `the backup ends at ${last}, but entry ${end} was committed before the backup started`,
          );
        }
        return applied === undefined ? content : `entry ${applied}, ${content}`;
      });
    const [first = '', ...others] = groupsIn(cluster);
    if (others.length === 0) return save(first, path);
    const parts: (Backup & { readonly group: GroupId })[] = [];
    for (const group of [first, ...others])
      parts.push({ ...(await save(group, `${path}.${group}.part`)), group });
    const list = await once(cluster, path, ctx, async (partial) => {
      await writeFile(partial, parts.map((p) => `${p.sha256}  ${basename(p.path)}\n`).join(''), {
        mode: 0o600,
      });
      return `one file per replication group, saved at different times (${parts.map((p) => `${p.group}: ${p.content}`).join('; ')})`;
    });
    return { ...list, bytes: parts.reduce((sum, p) => sum + p.bytes, 0) };
  };

/** @param write makes the file at the path that it is given, and says what it holds */
async function once(
  cluster: ClusterSpec,
  path: string,
  ctx: EffectContext,
  write: (partial: string) => Promise<string>,
): Promise<Backup> {
  const kept = await keptBackup(cluster, path, ctx);
  if (kept) return kept;
  await clear(path);
  // The adapter of a worker that has died may still write to the file that it was given.
  const partial = `${path}.${randomUUID()}.partial`;
  try {
    const content = await write(partial);
    const bytes = await ifExists(flush(partial));
    const sha256 = bytes === undefined ? undefined : await digestFile(partial, ctx);
    if (bytes === undefined || sha256 === undefined) throw unusable(`file ${partial} does not exist`);
    if (bytes === 0) throw unusable(`file ${partial} is empty`);
    return await publishBackup(cluster, partial, { path, sha256, bytes, content }, ctx);
  } finally {
    await rm(partial, { force: true });
  }
}

/**
 * A replica that has everything, where there is one: all that it holds is read, which the primary should not do.
 * @returns `end`: what the primary has applied, where the adapter says positions
 */
function sourceIn(group: GroupView | undefined, id: GroupId): { node: NodeId; end: number | undefined } {
  const primary = group?.nodes.find((n) => n.id === group.primaries[0]);
  if (!group || !primary) {
    throw new RollgateError(
      'NO_PRIMARY',
      `group ${id} has no reachable primary`,
      'Wait for the cluster to elect a primary, then retry.',
    );
  }
  const whole = group.nodes.find((n) => valueOf(n.role) === 'replica' && valueOf(n.lag) === 0);
  return { node: (whole ?? primary).id, end: valueOf(primary.position)?.offset };
}

/** What attempts that died have left. */
async function clear(path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  const left = (await readdir(dirname(path))).filter(
    (name) => name.startsWith(`${basename(path)}.`) && name.endsWith('.partial'),
  );
  for (const name of left) await rm(join(dirname(path), name), { force: true });
}

const unusable = (seen: string): RollgateError =>
  new RollgateError(
    'BACKUP_UNVERIFIED',
    `the adapter did not save a usable backup: ${seen}`,
    `Make the adapter's "backup" operation write all of the node's data to the requested path, then retry.`,
  );
