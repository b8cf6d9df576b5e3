import { dirname } from 'node:path';
import { z } from 'zod';
import { type EffectContext, type LaunchSpec, type NodeId, nodeSpec } from '../../../../../core/index.js';
import { declaredRelease } from '../../../../../core/plan/major-artifact.js';
import type { InPlaceRequest } from '../../../../../core/ports/in-place.js';
import type { MajorChange } from '../../../../../core/ports/node/majors.js';
import { loadScript } from '../../../../shell/load-script.js';
import { taggedValues } from '../../../../shell/output.js';
import {
  createHostContext,
  type HostContext,
  isBelow,
  readHostText,
  runChecked,
} from '../../clone/host-context.js';
import { changeOf, type HostDeps, upgradedCluster } from './definition.js';

/*
 * Finds the paths of both versions on a node. They are derived from the running server, so the installation
 * records them on the host for the steps that stop and replace that server.
 */

const describeScript = loadScript(import.meta.url, './describe.sh');

const HostRecord = z.object({
  runId: z.string(),
  paths: z.object({
    /** The old major version. */
    from: z.string(),
    oldBin: z.string(),
    newBin: z.string(),
    /** The path through which a service must run the new binaries, so that minor upgrades take effect. */
    serviceBin: z.string(),
    oldConfigFile: z.string(),
    newConfigFile: z.string(),
    /** The old data before the switch. */
    oldData: z.string(),
    /** The old data after the switch. */
    retiredData: z.string(),
    /** The new data before the switch. */
    stagedData: z.string(),
    /** The new data after the switch. */
    newData: z.string(),
  }),
  /** The declared versions between which a link is switched. Packages need no switch. */
  releases: z.object({ old: z.string(), new: z.string() }).optional(),
  /** Whether the old unit was enabled. */
  wasEnabled: z.boolean(),
  /** The original mode in `start.conf`. Only Debian's layout, with a configuration directory per version, has one. */
  startMode: z.string().optional(),
});
type HostRecord = z.infer<typeof HostRecord>;

export interface BoundNode {
  /** The node under the definition from before the upgrade. */
  readonly old: HostContext;
  /** The node under the upgraded definition. */
  readonly new: HostContext;
  readonly change: MajorChange;
  readonly launches: Readonly<Record<'old' | 'new', LaunchSpec>>;
  /** The directory of `host.json` and of the marker `switched`. */
  readonly stateDir: string;
}

export type UpgradeNode = BoundNode & HostRecord;

/** Returns the old and new configuration directories of Debian's layout, or otherwise empty strings. */
export const configDirs = ({ paths, startMode }: HostRecord): [string, string] =>
  startMode ? [dirname(paths.oldConfigFile), dirname(paths.newConfigFile)] : ['', ''];

export function bindNode(deps: HostDeps, request: InPlaceRequest, id: NodeId, ctx: EffectContext): BoundNode {
  const upgraded = upgradedCluster(deps, request);
  const old = createHostContext(deps.host(nodeSpec(request.cluster, id)), ctx);
  return {
    old,
    new: createHostContext(deps.host(nodeSpec(upgraded, id)), ctx),
    change: changeOf(request),
    launches: { old: deps.launch(request.cluster, id), new: deps.launch(upgraded, id) },
    stateDir: `${old.dataDir}.rollgate-host-${request.to}`,
  };
}

export async function readRecord({ old, stateDir }: BoundNode): Promise<HostRecord | undefined> {
  const text = await readHostText(old, `${stateDir}/host.json`);
  return text === '' ? undefined : HostRecord.parse(JSON.parse(text));
}

/** Returns the node's paths at any point before, during or after the upgrade. */
export async function locateNode(...input: Parameters<typeof bindNode>): Promise<UpgradeNode> {
  const node = bindNode(...input);
  return { ...node, ...((await readRecord(node)) ?? (await describeNode(node))) };
}

export const locateNodes = (
  deps: HostDeps,
  request: InPlaceRequest,
  primary: NodeId,
  ctx: EffectContext,
): Promise<[UpgradeNode, ...UpgradeNode[]]> =>
  Promise.all([
    locateNode(deps, request, primary, ctx),
    ...request.cluster.nodes
      .filter(({ id }) => id !== primary)
      .map(({ id }) => locateNode(deps, request, id, ctx)),
  ]);

/** Derives the record from a node that runs the old version. */
export async function describeNode({ old, new: next, change }: BoundNode): Promise<HostRecord> {
  const { host, ctx } = old;
  const output = await runChecked(old, 'inspect the data directory', {
    script: describeScript,
    args: [old.dataDir],
  });
  const value = (key: string): string => taggedValues(output, key)[0] ?? '';
  const [from, oldData, oldConfigFile] = [value('version'), value('data'), value('config')];
  const home = host.has('majors') ? host.majors.home(change) : undefined;
  const isPackaged = home?.isPackaged === true;
  const release = declaredRelease(change) ?? change.to;
  const newHome = isPackaged ? home.path : (change.artifacts[release]?.path ?? '/nonexistent');
  const keepsPath = next.dataDir === old.dataDir;
  const newData = keepsPath ? oldData : next.dataDir;
  const isInData = isBelow(oldData, oldConfigFile);
  const debianFile = oldConfigFile.replace(`/etc/postgresql/${from}/`, `/etc/postgresql/${change.to}/`);
  const externalFile = isPackaged && !isInData ? debianFile : oldConfigFile;
  return {
    runId: ctx.runId,
    paths: {
      from,
      oldBin: value('bin'),
      newBin: `${newHome}/bin`,
      serviceBin: `${home?.path ?? newHome}/bin`,
      oldConfigFile,
      newConfigFile: isInData ? newData + oldConfigFile.slice(oldData.length) : externalFile,
      oldData,
      retiredData: keepsPath ? `${oldData}.rollgate-old-${from}` : oldData,
      stagedData: keepsPath ? `${oldData}.rollgate-new-${change.to}` : newData,
      newData,
    },
    ...(!isPackaged && {
      releases: { old: (await host.software.installedVersion(ctx)) ?? from, new: release },
    }),
    wasEnabled: (await host.lifecycle.nextStart?.(ctx))?.isAtBoot === true,
    ...(externalFile !== oldConfigFile && { startMode: value('start') || 'auto' }),
  };
}
