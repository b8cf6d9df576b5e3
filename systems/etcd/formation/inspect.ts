import type { FormationFacet, NodeId, Observed, StandaloneView } from '../../../core/index.js';
import { known, messageOf, unknown } from '../../../core/index.js';
import { countKeys, readHash, readRevision } from '../backup/kv-hash.js';
import { stopPrivateMember, withPrivateMember } from '../backup/private-member.js';
import { dbStatus, toolTimeoutMs } from '../backup/snapshot-file.js';
import type { EtcdContext, EtcdDeps } from '../context.js';
import { launch } from '../launch.js';
import { readMembers } from '../member-list.js';
import { compareSeries, readClusterLevel, readStatus, seriesOf } from '../status.js';
import { type Places, placesOf } from './places.js';
import { answers, bytesForCopy } from './snapshot.js';
import { databaseOf, readStored, type Stored } from './stored.js';

type Content = Pick<StandaloneView, 'series' | 'members' | 'coherent' | 'content'>;

/**
 * A running standalone is asked; the files of a stopped one are read, and a copy of it is started to see that its
 * log can be read as well. The original is opened for reading only.
 */
export const inspectStandalone =
  (deps: EtcdDeps): FormationFacet['inspect'] =>
  async (cluster, seed, ctx) => {
    const places = placesOf({ ...deps, cluster, ctx }, seed);
    const { host } = places;
    const record = await host.data.readMode(ctx);
    const facts = await host.data.inspect(ctx);
    const mode = record?.mode ?? 'standalone';
    const running = await isRunning(places);
    const content = await contentOf(places, running, facts);
    const absent = unknown('the data directory does not exist');
    return {
      mode,
      running,
      ...content,
      bytes: facts ? known(facts.bytes) : absent,
      freeBytes: facts ? known(facts.freeBytes) : absent,
    };
  };

async function isRunning(places: Places): Promise<Observed<boolean>> {
  const { cluster, node, host, ctx } = places;
  const status = await host.lifecycle.status(launch(cluster, node.id), ctx);
  if (status.kind === 'running' || (await answers(places, node.id))) return known(true);
  return status.kind === 'unknown' ? unknown(status.reason) : known(false);
}

async function contentOf(
  places: Places,
  running: Observed<boolean>,
  facts: Facts | undefined,
): Promise<Content> {
  if (running.kind === 'unknown')
    return nothing(`could not determine whether the node is running: ${running.reason}`);
  try {
    if (running.value) return await asked(places, places.node.id);
    if (facts === undefined || facts.empty) return nothing('the data directory is missing or empty');
    return await read(places, facts);
  } catch (error) {
    places.ctx.signal.throwIfAborted();
    return nothing(messageOf(error));
  }
}

interface Facts {
  readonly path: string;
  readonly bytes: number;
  readonly freeBytes: number;
  readonly empty: boolean;
}

const nothing = (reason: string): Content => ({
  series: unknown(reason),
  members: unknown(reason),
  coherent: unknown(reason),
  content: unknown(reason),
});

/** What a running member says, which reads all its data for the hash. */
async function asked(etcd: EtcdContext, node: NodeId): Promise<Content> {
  const { errors } = await readStatus(etcd, node);
  const series = await readClusterLevel(etcd, node);
  const members = await readMembers(etcd, node);
  const revision = await readRevision(etcd, node);
  const keys = await countKeys(etcd, node, 0);
  await readHash(etcd, node, 0);
  return {
    series,
    members: known(members.map((m) => m.name || m.id)),
    coherent: errors.length === 0 ? known(true) : unknown(errors.join(', ')),
    content: known(`revision ${revision}, ${keys} keys`),
  };
}

async function read(places: Places, facts: Facts): Promise<Content> {
  const { cluster, host, node, ctx } = places;
  const stored = await readStored(facts.path);
  const version = readableBy(
    Object.keys(cluster.artifacts),
    stored.series,
    await host.software.installedVersion(ctx),
  );
  const files: Content = {
    series:
      stored.series === undefined
        ? unknown('no cluster version is recorded in the data directory')
        : known(stored.series),
    members: known(stored.members.map((m) => m.name || m.id)),
    coherent: unknown(whyNotStarted(stored)),
    content: unknown(whyNotStarted(stored)),
  };
  if (!stored.alone) return files;
  if (version === undefined)
    return blind(files, `no version listed in spec.artifacts can read data from etcd ${stored.series ?? ''}`);
  const missing = bytesForCopy(facts.bytes) - facts.freeBytes;
  if (missing > 0)
    return blind(files, `copying the data requires another ${missing} bytes of free disk space`);
  try {
    const tool = { host, cluster, version };
    await dbStatus(tool, databaseOf(facts.path), toolTimeoutMs(facts.bytes), ctx);
    await stopPrivateMember(places.inspected, ctx);
    await host.copies.copyTo(places.inspected.node, launch(cluster, node.id), ctx);
    const options = { version, name: node.id };
    const found = await withPrivateMember(places, places.inspected, options, (member) =>
      asked(member, member.node),
    );
    return { ...files, coherent: found.coherent, content: found.content };
  } catch (error) {
    ctx.signal.throwIfAborted();
    return blind(files, messageOf(error));
  } finally {
    await places.inspected.copies.removeScratch({ ...ctx, signal: AbortSignal.timeout(120_000) });
  }
}

const blind = (files: Content, reason: string): Content => ({
  ...files,
  coherent: unknown(reason),
  content: unknown(reason),
});

const whyNotStarted = ({ members }: Stored): string =>
  members.length === 1
    ? 'the node was removed from a cluster and is missing from its own member list'
    : `the data was not checked because it belongs to a cluster with ${members.length} members`;

/** The version that reads the data without changing more than it must: as installed, or of the same series, or later. */
function readableBy(
  versions: readonly string[],
  series: string | undefined,
  installed: string | undefined,
): string | undefined {
  if (installed !== undefined && versions.includes(installed)) return installed;
  const later = versions
    .filter((v) => series === undefined || compareSeries(seriesOf(v) ?? '', series) >= 0)
    .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  return later.findLast((v) => seriesOf(v) === series) ?? later[0];
}
