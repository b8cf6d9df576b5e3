import { type NodeId, RollgateError } from '../../../core/index.js';
import { loadScript } from '../../shell/load-script.js';
import type { Valkey } from './context.js';
import { hostOf, readDirective, runOnHost } from './host-files.js';
import type { Server } from './server.js';

/*
 * Changes single directives in a node's configuration file. `CONFIG REWRITE` is not an alternative: it reverts edits
 * that await a restart, and copies the users of included files, after which the server does not start.
 *
 * Sentinel sends that command to each node that it reconfigures. The files are therefore copied before a switchover
 * and restored afterward. In between, each change applies to both the file and its copy.
 */

const script = loadScript(import.meta.url, './config-file.sh');

/** Returns a pattern that also matches the deprecated name of a directive, such as `slaveof`. */
export const withAlias = (name: string): string => `${name}|${name.replace('replica', 'slave')}`;

async function changeFile(v: Valkey, { id, info }: Server, ...args: string[]): Promise<string> {
  const file = info['config_file'] ?? '';
  const host = hostOf(v, id);
  await host.lock.claim(v.ctx);
  const { code, stdout, stderr } = await host.exec.run(
    {
      artifact: '',
      executable: '/bin/sh',
      args: ['-c', script, 'rollgate', file, ...args],
      timeoutMs: 30_000,
    },
    v.ctx,
  );
  if (code === 0) return stdout.trim();
  throw new RollgateError(
    'HOST_UNKNOWN',
    `could not update ${file} on ${id}: ${stderr.trim() || `exit code ${code}`}`,
    'Make sure that host.user can read the file and write to its directory, and that the disk has free space. Then retry the step.',
  );
}

/** Returns the value of a directive in the main file, or an empty string if that file does not set it. */
export async function readSavedValue(v: Valkey, { id, info }: Server, name: string): Promise<string> {
  const file = info['config_file'];
  return file ? ((await readDirective(v, id, file, withAlias(name))).at(-1) ?? '') : '';
}

/** Sets a directive unless it already has the value. An empty value removes the directive. */
export async function saveValue(v: Valkey, server: Server, name: string, value: string): Promise<void> {
  await changeFile(v, server, 'set', withAlias(name), name, value);
}

const primaryOf = ({ id, upstream }: Server): string => (upstream ? (upstream.node ?? upstream.address) : id);

/** Proves before a switchover that a node's next role can be saved. With Sentinel, also copies the file. */
export async function prepareConfigFile(v: Valkey, server: Server): Promise<void> {
  await changeFile(v, server, v.settings.sentinel ? 'save' : 'check', primaryOf(server));
}

/** Returns the copy from an interrupted switchover, which is restored before the node stops, or else the file itself. */
export const fileOfNextStart = async (v: Valkey, node: NodeId, file: string): Promise<string> =>
  (
    v.settings.sentinel && (await runOnHost(v, node, '/bin/sh', '-c', script, 'rollgate', file, 'next'))
  )?.trim() ?? file;

/** Undoes Sentinel's rewrite. The node's role must be saved, and the Sentinels must report the actual primary. */
export async function restoreConfigFile(v: Valkey, server: Server): Promise<void> {
  if (!v.settings.sentinel) return;
  const original = await changeFile(v, server, 'restore', primaryOf(server));
  if (original !== '')
    v.ctx.warn?.(
      `The configuration file of ${server.id} was changed after the switchover, so Sentinel's rewrite was not undone. Compare the file with ${original}`,
    );
}
