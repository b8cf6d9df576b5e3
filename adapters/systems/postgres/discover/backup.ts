import { RollgateError } from '../../../../core/index.js';
import type { DiscoveredCluster } from '../../../../core/ports/discovery.js';
import { type BackupHost, dedicatedHost } from '../backup/backup-host.js';
import { isPgBackRest } from '../backup/pgbackrest/archive-command.js';
import { movePaths, optionsOf, readConfig } from '../backup/pgbackrest/config.js';
import { locateStanza, repositoryIn, type Stanza } from '../backup/pgbackrest/stanza.js';
import type { HostInspector } from '../../discovery.js';
import { hostPart } from '../../../util/address.js';

/**
 * Returns the `backup` setting if the cluster archives with pgBackRest. If a host cannot be inspected, the setting is
 * incomplete, and the plan of a major upgrade names what is missing.
 */
export async function detectBackup(
  inspector: HostInspector,
  { nodes }: DiscoveredCluster,
  users: readonly (string | undefined)[],
): Promise<object> {
  const archiver = nodes.map((node) => node.archiver ?? '').find(isPgBackRest);
  if (archiver === undefined) return {};
  const { ctx } = inspector;
  const connect = async (name: string, user = 'postgres'): Promise<BackupHost> => {
    const { machine, scripts } = await inspector.connect(name);
    // Discovery changes nothing, so it needs no fencing token.
    return dedicatedHost(() => scripts, { machine, user }, { lock: { claim: () => Promise.resolve() }, ctx });
  };
  const dataDirs = new Map(nodes.map(({ process }) => [process.dataDir ?? '', '']));
  const rootFilesOf = async (stanzas: readonly Stanza[]) => {
    const files = await Promise.all(
      stanzas.map(async (stanza) => movePaths(stanza.name, await readConfig(stanza), dataDirs)),
    );
    const rootFiles = [...new Set(files.flat().flatMap(({ path, isWritable }) => (isWritable ? [] : path)))];
    return rootFiles.length > 0 ? { rootFiles } : {};
  };
  let backup: object = { tool: 'pgbackrest' };
  try {
    const stanzas: Stanza[] = [];
    for (const [i, { address, process }] of nodes.entries()) {
      const host = {
        ...(await connect(hostPart(address), users[i])),
        dataDir: process.dataDir ?? '',
      };
      stanzas.push(await locateStanza(host, archiver, {}));
    }
    backup = { ...backup, ...(await rootFilesOf(stanzas)) };
    const [first] = stanzas;
    const repository = first && repositoryIn(optionsOf(first, await readConfig(first)));
    if (!repository) return { backup };
    const { address, user } = repository;
    const files = await rootFilesOf([{ ...first, ...repository, host: await connect(address, user) }]);
    backup = {
      ...backup,
      repositoryHost: { machine: (await inspector.connect(address)).machine, user, ...files },
    };
  } catch (error) {
    if (!(error instanceof RollgateError)) throw error;
    inspector.tell(`Complete settings.backup before a major upgrade: ${error.message}`);
  }
  return { backup };
}
