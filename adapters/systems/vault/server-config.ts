import { type NodeId, nodeSpec } from '../../../core/index.js';
import { loadScript } from '../../shell/load-script.js';
import { noHostCommands } from '../startup-facts.js';
import type { Vault } from './client.js';
import { type Attribute, parseHcl } from './hcl.js';
import { launch } from './launch.js';

/* A standby answers no request for its configuration, so the files are read on its host. */

const script = loadScript(import.meta.url, './host-files.sh');

export interface ServerConfig {
  readonly attributes: readonly Attribute[];
  /** The values by dotted path, and the service's `VAULT_*` variables. Repeated blocks give one line for each value. */
  readonly settings: Readonly<Record<string, string>>;
  readonly isEditedSinceStart: boolean;
  /** Runs an action of host-files.sh, and returns its fields. */
  readonly onHost: (
    action: 'read' | 'unreadable' | 'unwritable' | 'list',
    paths: readonly string[],
  ) => Promise<string[]>;
}

/** @throws Error if the files cannot be found or read. */
export async function readServerConfig(v: Vault, node: NodeId): Promise<ServerConfig> {
  const host = v.host(nodeSpec(v.cluster, node));
  if (!host.has('exec')) throw new Error(noHostCommands);
  const spec = launch(v.cluster, node);
  const [status, service] = await Promise.all([
    host.lifecycle.status(spec, v.ctx),
    host.lifecycle.nextStart?.(v.ctx),
  ]);
  if (status.kind !== 'running') throw new Error(`the host does not report ${node} as running`);
  const onHost = async (action: string, paths: readonly string[]): Promise<string[]> => {
    if (paths.length === 0) return [];
    const args = ['-c', script, 'rollgate', String(status.pid), action, ...paths];
    const { code, stdout, stderr } = await host.exec.run(
      { artifact: '/bin', executable: 'sh', args, timeoutMs: 30_000 },
      v.ctx,
    );
    if (code !== 0)
      throw new Error(`host.user could not read the files: ${stderr.trim() || `exit code ${code}`}`);
    return stdout.split('\0').slice(0, -1);
  };
  let paths = configPaths(service?.command ?? spec.args);
  if (paths.length === 0) paths = configPaths(await onHost('read', [`/proc/${status.pid}/cmdline`]));
  if (paths.length === 0) throw new Error('the command line of the service has no -config option');
  const fields = await onHost('config', paths);
  const attributes = fields.filter((_, i) => i % 2 === 1).flatMap(parseHcl);
  const values = new Map<string, string[]>();
  for (const { path, value } of attributes)
    values.set(path.join('.'), [...(values.get(path.join('.')) ?? []), value]);
  return {
    attributes,
    settings: Object.fromEntries([
      ...[...values].map(([name, all]) => [name, [...new Set(all)].sort().join('\n')] as const),
      ...Object.entries(service?.env ?? {}).filter(([name]) => name.startsWith('VAULT_')),
    ]),
    // Both times have a resolution of one second.
    isEditedSinceStart: fields.some(
      (seconds, i) => i % 2 === 0 && (Number(seconds) - 1) * 1000 > Date.parse(status.startedAt),
    ),
    onHost,
  };
}

const configPaths = (command: readonly string[]): string[] =>
  command.flatMap(
    (word, i) => (/^--?config$/.test(word) ? command[i + 1] : /^--?config=(.+)/.exec(word)?.[1]) ?? [],
  );
