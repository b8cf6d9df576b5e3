import { posix } from 'node:path';
import { z } from 'zod';
import { RollgateError } from '../../../../../core/index.js';
import { loadScript } from '../../../../shell/load-script.js';
import { changeHost, type HostContext, runUnchecked, summarizeStderr } from '../../clone/host-context.js';
import type { UpgradeNode } from '../../in-place/host/index.js';
import type { Version } from '../../in-place/supervisor.js';
import { type PatroniConfig, requirePatroniConfig } from '../joiner.js';
import { applyOverrides, type Overrides } from './config-text.js';

/* Patroni reads the paths in its local configuration only when it starts. */

const script = loadScript(import.meta.url, './config-file.sh');

/** A node is a regular `member`, is `detached` until its rebuild, or is `cloning` the primary. */
export interface ConfigState {
  readonly version: Version;
  readonly role: 'member' | 'detached' | 'cloning';
  /** The separate WAL directory of a node that is cloning. */
  readonly walDir?: string | undefined;
}

export const newPaths = ({ paths, new: upgraded }: UpgradeNode, config: PatroniConfig) => ({
  bin_dir: paths.serviceBin,
  data_dir: upgraded.dataDir,
  ...(config.setting('postgresql.config_dir') && { config_dir: posix.dirname(paths.newConfigFile) }),
});

/**
 * Returns the commands of replica creation methods that name the data directory, such as `wal-g backup-fetch`, with
 * the new directory. The result is the same if `config` already has these commands.
 */
export function newCommands(
  config: Pick<PatroniConfig, 'value'>,
  oldDir: string,
  newDir: string,
): Record<string, { command: string }> {
  if (oldDir === newDir) return {};
  const names = Object.keys(z.looseObject({}).catch({}).parse(config.value('postgresql')));
  const isIn = (directory: string, word: string): boolean => `${word}/`.startsWith(`${directory}/`);
  return Object.fromEntries(
    names.flatMap((name) => {
      const command = config.value(`postgresql.${name}.command`);
      if (typeof command !== 'string') return [];
      const words = command
        .split(/([\s='";])/)
        .map((word) => (isIn(oldDir, word) ? newDir + word.slice(oldDir.length) : word));
      return words.some((word) => isIn(newDir, word))
        ? [[`postgresql.${name}`, { command: words.join('') }]]
        : [];
    }),
  );
}

/** Patroni accepts the options of `pg_basebackup` as a list or as a mapping. */
const withWalDir = (options: unknown, waldir: string): unknown =>
  Array.isArray(options)
    ? [...(options as unknown[]).filter((option) => !('waldir' in (Object(option) as object))), { waldir }]
    : { ...(options as object | undefined), waldir };

function overridesFor(
  node: UpgradeNode,
  config: PatroniConfig,
  { version, role, walDir }: ConfigState,
): Overrides {
  // Debian's `pg_clonecluster` method takes the major version from the scope, which does not change.
  const methods = z.array(z.string()).catch([]).parse(config.value('postgresql.create_replica_method'));
  const postgresql = {
    ...(version === 'new' && newPaths(node, config)),
    ...(version === 'new' &&
      methods.includes('pg_clonecluster') && {
        create_replica_methods: methods.map((name) => (name === 'pg_clonecluster' ? 'basebackup' : name)),
      }),
    ...(walDir !== undefined && { basebackup: withWalDir(config.value('postgresql.basebackup'), walDir) }),
    // Another method, such as pgBackRest, could restore a backup of the wrong version.
    ...(role === 'cloning' && { create_replica_methods: ['basebackup'] }),
  };
  return {
    ...(Object.keys(postgresql).length > 0 && { postgresql }),
    ...(version === 'new' && newCommands(config, node.old.dataDir, node.new.dataDir)),
    // A reboot starts Patroni, which registers the member. Without the tag, the leader would retain WAL for it.
    ...(role === 'detached' && { tags: { nostream: true } }),
  };
}

const notEditable = ({ id }: HostContext, { file }: PatroniConfig, reason: string): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `cannot edit the Patroni configuration on ${id}: ${reason}`,
    `Use a YAML file that the PostgreSQL system user can write (chown postgres ${file ?? 'FILE'}), with one key per line in its postgresql and tags sections.`,
  );

/**
 * Returns the text of the file in `state`, or `undefined` if the file already has that text. Read-only.
 * @throws `SYSTEM_REFUSED` if the file cannot be edited.
 */
export async function renderConfig(node: UpgradeNode, config: PatroniConfig, to: string, state: ConfigState) {
  const { old: host } = node;
  const { file } = config;
  if (!file?.startsWith('/'))
    throw notEditable(host, config, 'the service does not specify an absolute path');
  const { code, stdout, stderr } = await runUnchecked(host, { script, args: [host.dataDir, 'read', file] });
  if (code !== 0) throw notEditable(host, config, summarizeStderr(stderr));
  const text = applyOverrides(stdout, to, overridesFor(node, config, state));
  if (text === undefined)
    throw notEditable(host, config, `${file} uses flow style, anchors or duplicate keys`);
  return text === stdout ? undefined : text;
}

/** Brings the file into `state`, and returns the previous configuration. */
export async function writeConfig(node: UpgradeNode, to: string, state: ConfigState): Promise<PatroniConfig> {
  const purpose = 'update the Patroni configuration';
  const config = await requirePatroniConfig(node.old);
  const file = config.file ?? '';
  const recovered = await changeHost(node.old, purpose, { script, args: ['recover', file] });
  if (recovered !== '') return writeConfig(node, to, state);
  const input = await renderConfig(node, config, to, state);
  if (input !== undefined) {
    const args = ['write', file, String(Buffer.byteLength(input))];
    await changeHost(node.old, purpose, { script, args, input });
  }
  return config;
}
