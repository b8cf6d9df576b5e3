import type { FormationFacet, NodeId, Observed, StandaloneView } from '../../../../core/index.js';
import { known, messageOf, unknown } from '../../../../core/index.js';
import { countKeys, readHash, readRevision } from '../backup/kv-hash.js';
import { withPrivateMember } from '../backup/private-member.js';
import { checkDatabase, toolTimeoutMs } from '../backup/snapshot-file.js';
import type { EtcdContext, EtcdDeps } from '../context.js';
import { launch } from '../launch.js';
import { readMembers } from '../member-list.js';
import { compareSeries, readClusterLevel, readStatus, seriesOf } from '../status.js';
import { copyData, openWorkspace, type Workspace } from './workspace.js';
import { isResponding, bytesForCopy } from './snapshot.js';
import { databasePath, readStoredState, type StoredState } from './stored-membership.js';

type Content = Pick<StandaloneView, 'series' | 'members' | 'coherent' | 'content'>;

/**
 * A running node is queried. For a stopped node, the files are read and a temporary copy is started to prove
 * that the WAL is readable too. The original data is never modified.
 */
export const inspectStandalone =
  (deps: EtcdDeps): FormationFacet['inspect'] =>
  async (cluster, seed, ctx) => {
    const workspace = openWorkspace({ ...deps, cluster, ctx }, seed);
    const { host } = workspace;
    const record = await host.data.readMode(ctx);
    const facts = await host.data.inspect(ctx);
    const mode = record?.mode ?? 'standalone';
    const running = await isRunning(workspace);
    const content = await inspectContent(workspace, running, facts);
    const absent = unknown('the data directory does not exist');
    return {
      mode,
      running,
      ...content,
      bytes: facts ? known(facts.bytes) : absent,
      freeBytes: facts ? known(facts.freeBytes) : absent,
    };
  };

/**
 * Checks the node's address as well as its host, which may not know of an etcd that rollgate did not start.
 */
async function isRunning(workspace: Workspace): Promise<Observed<boolean>> {
  const { cluster, node, host, ctx } = workspace;
  const status = await host.lifecycle.status(launch(cluster, node.id), ctx);
  if (status.kind === 'running' || (await isResponding(workspace, node.id))) return known(true);
  return status.kind === 'unknown' ? unknown(status.reason) : known(false);
}

async function inspectContent(
  workspace: Workspace,
  running: Observed<boolean>,
  facts: DirectoryFacts | undefined,
): Promise<Content> {
  if (running.kind === 'unknown')
    return unknownContent(`could not determine whether the node is running: ${running.reason}`);
  try {
    if (facts === undefined || facts.empty) return unknownContent('the data directory is missing or empty');
    if (!running.value) return await inspectStopped(workspace, facts);
    // The run parses these files after it has stopped the node. A read can overlap a commit, so it is tried twice.
    await readStoredState(facts.path).catch(() => readStoredState(facts.path));
    return await inspectRunning(workspace, workspace.node.id);
  } catch (error) {
    workspace.ctx.signal.throwIfAborted();
    return unknownContent(messageOf(error));
  }
}

type DirectoryFacts = NonNullable<Awaited<ReturnType<Workspace['host']['data']['inspect']>>>;

const unknownContent = (reason: string): Content => ({
  series: unknown(reason),
  members: unknown(reason),
  coherent: unknown(reason),
  content: unknown(reason),
});

/** The hash is requested only to make etcd read all of its data. */
async function inspectRunning(etcd: EtcdContext, node: NodeId): Promise<Content> {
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

/** A copy is started only if the data lists no other member, which the copy could otherwise contact. */
async function inspectStopped(workspace: Workspace, facts: DirectoryFacts): Promise<Content> {
  const { cluster, host, node, ctx } = workspace;
  const stored = await readStoredState(facts.path);
  const version = selectVersion(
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
    return unverified(
      files,
      `no version listed in spec.artifacts can read data from etcd ${stored.series ?? ''}`,
    );
  const missingBytes = bytesForCopy(facts.bytes) - facts.freeBytes;
  if (missingBytes > 0)
    return unverified(files, `copying the data requires another ${missingBytes} bytes of free disk space`);
  try {
    const tool = { host, cluster, version };
    await checkDatabase(tool, databasePath(facts.path), toolTimeoutMs(facts.bytes), ctx);
    await copyData(workspace, host, workspace.inspectionCopy);
    const options = { version, name: node.id };
    const checked = await withPrivateMember(workspace, workspace.inspectionCopy, options, (member) =>
      inspectRunning(member, member.node),
    );
    return { ...files, coherent: checked.coherent, content: checked.content };
  } catch (error) {
    ctx.signal.throwIfAborted();
    return unverified(files, messageOf(error));
  } finally {
    await workspace.inspectionCopy.copies.removeScratch({ ...ctx, signal: AbortSignal.timeout(120_000) });
  }
}

const unverified = (files: Content, reason: string): Content => ({
  ...files,
  coherent: unknown(reason),
  content: unknown(reason),
});

const whyNotStarted = ({ members }: StoredState): string =>
  members.length === 1
    ? 'the node was removed from a cluster and is missing from its own member list'
    : `the data was not checked because it belongs to a cluster with ${members.length} members`;

/** Selects the etcd version that changes the data least. */
function selectVersion(
  versions: readonly string[],
  series: string | undefined,
  installed: string | undefined,
): string | undefined {
  if (installed !== undefined && versions.includes(installed)) return installed;
  const compatible = versions
    .filter((v) => series === undefined || compareSeries(seriesOf(v) ?? '', series) >= 0)
    .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  return compatible.findLast((v) => seriesOf(v) === series) ?? compatible[0];
}
