import { type NodeSpec, nodeSpec, RollgateError } from '../../../../../core/index.js';
import type { BackupHandover } from '../../../../../core/ports/backup-tool.js';
import { type Member, queryPrimary } from '../../clone/members.js';
import { archiverOf } from '../../server/archiver.js';
import { databaseHost, dedicatedHost } from '../backup-host.js';
import type { PgBackRestSettings } from '../settings.js';
import type { ToolContext } from '../tool.js';
import { type Moves, optionsOf, readConfig, type ConfigFile, dataDirsOf } from './config.js';
import { locateStanza, repositoryIn, type Stanza } from './stanza.js';
import { settingsOf } from '../../server/sessions.js';
import { withTargetSection } from './target-section.js';

export type Context = ToolContext<PgBackRestSettings>;

export const hostOf = ({ deps, ctx }: Context, node: NodeSpec) =>
  databaseHost(deps.scripts, deps.host(node), ctx);

export const stanzaOn = (context: Context, server: Pick<Member, 'spec' | 'settings'>): Promise<Stanza> =>
  locateStanza(hostOf(context, server.spec), archiverOf(server), context.backup);

/** Returns the stanza on the dedicated repository host. With object storage, only the cluster file may name that host. */
export async function onRepositoryHost(
  { deps, backup }: Context,
  stanza: Stanza,
): Promise<Stanza | undefined> {
  const repository = repositoryIn(optionsOf(stanza, await readConfig(stanza)));
  const { executable = 'pgbackrest', env = {} } = repository ?? {};
  if (backup.repositoryHost)
    return {
      name: stanza.name,
      executable,
      env,
      host: dedicatedHost(deps.scripts, backup.repositoryHost, stanza.host),
    };
  if (!repository) return undefined;
  const { address, user } = repository;
  throw new RollgateError(
    'BACKUP_FAILED',
    `pgBackRest on ${stanza.host.node.id} uses the repository host ${address}, which the cluster file does not name`,
    `Add ${address} with the user ${user} as settings.backup.repositoryHost, and install the rules that \`rollgate host-access\` prints.`,
  );
}

export const movesOf = (context: Context, { source, destination }: BackupHandover): Moves =>
  new Map(
    source.nodes
      .map(
        (node) =>
          [hostOf(context, node).dataDir, hostOf(context, nodeSpec(destination, node.id)).dataDir] as const,
      )
      .filter(([from, to]) => from !== to),
  );

/** Returns the edit that adds the target's stanza to a host's configuration, unless that lists the stanza. */
export async function missingSection(
  context: Context,
  pair: BackupHandover,
  site: Stanza,
): Promise<ConfigFile | undefined> {
  const { backup } = settingsOf(pair.source);
  const files = await readConfig(site);
  // Once the section exists, the source is not queried, because it may be lost by then.
  if (backup?.tool !== 'pgbackrest' || dataDirsOf(site, files).length > 0) return undefined;
  const source = await queryPrimary(context.deps.sessions, pair.source);
  const model = await stanzaOn({ ...context, backup }, source);
  return withTargetSection({
    ...pair,
    sourceStanza: model.name,
    sourceFiles: await readConfig(model),
    stanza: site.name,
    files,
    node: site.host.dataDir === '' ? undefined : nodeSpec(pair.destination, site.host.node.id),
    dataDirOf: (node) => hostOf(context, node).dataDir,
  });
}
