import { type Obstacle, RollgateError } from '../../../../../core/index.js';
import type { BackupFindings, BackupHandover } from '../../../../../core/ports/backup-tool.js';
import { createHostContext } from '../../clone/host-context.js';
import { type Member, queryMembers } from '../../clone/members.js';
import { archiverOf } from '../../server/archiver.js';
import { requireTargetNode, archiveSettings } from '../../standby/target-node.js';
import { jobDirectory } from '../backup-host.js';
import { movePaths, optionsOf, readConfig, requireEditable, dataDirsOf } from './config.js';
import { type Context, hostOf, movesOf, onRepositoryHost, stanzaOn, missingSection } from './layout.js';
import { readInfo, type Stanza } from './stanza.js';
import { checkPgBackRest } from './version.js';

/* These checks are read-only. */

export async function checkInPlace(
  context: Context,
  handover: BackupHandover,
  primary: Member,
): Promise<BackupFindings> {
  const stanza = await stanzaOn(context, primary);
  const repository = await onRepositoryHost(context, stanza);
  const moves = movesOf(context, handover);
  if (Object.values(stanza.env).some((value) => moves.has(value.replace(/\/$/, ''))))
    throw new RollgateError(
      'BACKUP_FAILED',
      `archive_command or the environment of ${primary.node} passes the data directory to pgBackRest, and the upgrade changes that directory`,
      `Set pg1-path only in section [${stanza.name}] of the pgBackRest configuration.`,
    );
  const nodes = handover.source.nodes.map((node) => ({ ...stanza, host: hostOf(context, node) }));
  for (const site of repository ? [...nodes, repository] : nodes) {
    const edits = movePaths(site.name, await readConfig(site), moves);
    for (const file of edits) await requireEditable(site.host, file);
  }
  const runner = repository ?? stanza;
  await requirePath(runner, primary.settings['data_directory'] ?? '');
  await jobDirectory(runner.host, context.cluster.name);
  return { obstacles: [], notes: repositoryNotes((await readInfo(runner)).owners.length) };
}

const repositoryNotes = (count: number): string[] =>
  count > 1
    ? [
        `the run backs up the new version only to the first of pgBackRest's ${count} repositories. Take a full backup to each of the others afterward`,
      ]
    : [];

export async function checkTarget(
  context: Context,
  handover: BackupHandover,
  source: Member,
  to: string,
): Promise<BackupFindings> {
  const { deps, cluster, ctx } = context;
  const running = handover.method === 'rows' ? await queryMembers(deps.sessions, cluster) : undefined;
  const members = running ? [running.primary, ...running.replicas] : [];
  const obstacles = new Map<string, Obstacle>();
  const notes = new Set<string>();
  /** Returns the stanza with the options that it will have once the run has added any missing section. */
  const asConfigured = async (site: Stanza): Promise<Stanza> => {
    const file = await missingSection(context, handover, site);
    if (!file) return site;
    await requireEditable(site.host, file);
    const hosts = site.host.dataDir === '' ? site.host.node.id : 'the target hosts';
    notes.add(`the run adds section [${site.name}] to ${file.path} on ${hosts}`);
    const options = Object.entries(optionsOf(site, [file])).filter(([name]) => /_(PG|REPO)\d*_/.test(name));
    return { ...site, env: { ...Object.fromEntries(options), ...site.env } };
  };
  for (const spec of cluster.nodes) {
    const hostCtx = createHostContext(deps.host(spec), ctx);
    const { own, added } = running
      ? { own: members.find(({ node }) => node === spec.id)?.settings, added: undefined }
      : await archiveSettings(handover, source, await requireTargetNode(deps, handover, source, hostCtx));
    const settings = own ?? added ?? {};
    if (added) notes.add(`the run enables WAL archiving in postgresql.auto.conf of ${cluster.name}`);
    if (archiverOf({ settings }) === '')
      throw new RollgateError(
        'BACKUP_FAILED',
        `${spec.id} is not configured to archive WAL, so pgBackRest could not back up ${cluster.name}`,
        `Set archive_mode = on and archive_command = 'pgbackrest --stanza=${cluster.name} archive-push %p' for every target node.`,
      );
    const stanza = await asConfigured(await stanzaOn(context, { spec, settings }));
    const { owners } = await readInfo(stanza);
    requireOwnStanza(stanza, owners, source);
    for (const note of repositoryNotes(owners.length)) notes.add(note);
    const repository = await onRepositoryHost(context, stanza);
    for (const site of repository ? [stanza, await asConfigured(repository)] : [stanza])
      await requirePath(site, settings['data_directory'] ?? stanza.host.dataDir);
    await jobDirectory((repository ?? stanza).host, cluster.name);
    const version = await checkPgBackRest(hostCtx, archiverOf({ settings }), to);
    const other = owners.find((owner) => owner !== undefined && owner !== running?.primary.identity);
    for (const obstacle of [
      ...version.obstacles,
      ...(other === undefined ? [] : [stanzaInUse(stanza, other)]),
    ])
      obstacles.set(obstacle.message, obstacle);
  }
  return { obstacles: [...obstacles.values()], notes: [...notes] };
}

const stanzaInUse = ({ name }: Stanza, systemId: string): Obstacle => ({
  code: 'BACKUP_SETUP',
  message: `stanza ${name} belongs to the cluster with system identifier ${systemId}, which could no longer archive its WAL`,
  remedy:
    'Use a new stanza. If that cluster was the target of a discarded upgrade, acknowledge the risk with --accept reuse-stanza.',
  acceptAs: 'reuse-stanza',
});

/** A stanza accepts the WAL of one cluster, and the source needs its own for a rollback. */
export function requireOwnStanza(
  { name, host }: Stanza,
  owners: readonly (string | undefined)[],
  source: Member,
): void {
  if (!owners.includes(source.identity)) return;
  throw new RollgateError(
    'BACKUP_FAILED',
    `${host.node.id} uses stanza ${name}, which belongs to the source cluster`,
    "Use a new stanza name in the target's archive_command, or remove that setting for a standby copy. rollgate configures and creates the stanza.",
  );
}

async function requirePath(stanza: Stanza, dataDir: string): Promise<void> {
  if (dataDirsOf(stanza, await readConfig(stanza)).includes(dataDir)) return;
  throw new RollgateError(
    'BACKUP_FAILED',
    `the pgBackRest configuration on ${stanza.host.node.id} does not list the data directory ${dataDir} for stanza ${stanza.name}`,
    `Add the node to section [${stanza.name}], as in pg1-path=${dataDir}.`,
  );
}
