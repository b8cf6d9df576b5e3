import type { Kind } from '../../../core/schemas.js';
import { messageOf, RollgateError } from '../../../core/index.js';
import { digestDirectory } from '../../../adapters/hosts/artifact-digest.js';
import { loadPlugins } from '../../../adapters/registry/plugins.js';
import { adapterSchema, jsonSchema, workflowSchema } from '../../../adapters/spec/index.js';
import type { LocalInvocation } from '../cli.js';
import { exitCodes } from '../print-error.js';

type SchemaName = Kind | 'adapter' | 'workflows';

async function schemaNamed(name: SchemaName | undefined, modules: readonly string[]): Promise<object> {
  if (name === 'adapter') return adapterSchema();
  const plugins = await loadPlugins(modules);
  return name === 'workflows' ? workflowSchema(plugins) : jsonSchema(name, plugins);
}

export async function printSchema(
  invocation: LocalInvocation,
  kind: SchemaName | undefined,
): Promise<number> {
  const schema = await schemaNamed(kind, invocation.plugins);
  invocation.data(schema, JSON.stringify(schema, undefined, 2));
  return exitCodes.done;
}

export async function printDigest(invocation: LocalInvocation, directory: string): Promise<number> {
  const sha256 = await digest(directory);
  invocation.data({ path: directory, sha256 }, sha256);
  return exitCodes.done;
}

async function digest(directory: string): Promise<string> {
  try {
    return await digestDirectory(directory);
  } catch (error) {
    throw new RollgateError(
      'USAGE',
      `could not compute the digest of ${directory}: ${messageOf(error)}`,
      'Specify a readable directory that contains only regular files, directories and symbolic links.',
      { cause: error },
    );
  }
}
