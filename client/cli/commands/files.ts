import { Argument, Command, InvalidArgumentError } from 'commander';
import { type Kind, kinds, messageOf, RollgateError } from '../../../core/index.js';
import { digestDirectory } from '../../../hosts/artifact-digest.js';
import { loadPlugins } from '../../../registry/plugins.js';
import { adapterSchema, jsonSchema, workflowSchema } from '../../../spec/index.js';
import type { Cli } from '../cli.js';
import { exitCodes } from '../print-error.js';
import { schemaName, storedKind } from '../../../spec/former-spellings.js';

/*
 * Implements `rollgate schema` and `rollgate digest`, which help to write configuration files and do not need
 * Temporal.
 */

const schemaNames = [...Object.keys(kinds).map(schemaName), 'adapter', 'workflows'];

/**
 * Accepts either name of a renamed document kind, and returns the internal (stored) name that keys the
 * schemas. For example, users see `MajorUpgrade`, whose stored name is `StorageMigration`.
 */
function parseSchemaName(name: string): string {
  if (schemaNames.includes(schemaName(name))) return storedKind(name);
  throw new InvalidArgumentError(`Allowed choices are ${schemaNames.join(', ')}.`);
}

type SchemaName = Kind | 'adapter' | 'workflows';

async function schemaNamed(name: SchemaName | undefined, modules: readonly string[]): Promise<object> {
  if (name === 'adapter') return adapterSchema();
  const plugins = await loadPlugins(modules);
  return name === 'workflows' ? workflowSchema(plugins) : jsonSchema(name, plugins);
}

export function schemaCommand(cli: Cli): Command {
  return new Command('schema')
    .description(
      'Print the JSON Schema for configuration files.\n\nUse the schema for validation and completion in an editor. "rollgate schema adapter" prints the schema of the adapter protocol. "rollgate schema workflows" prints the schemas of workflow inputs, signals, updates, queries and results.',
    )
    .addArgument(
      new Argument('[kind]', 'Document kind; omit to include all kinds')
        .choices(schemaNames)
        .argParser(parseSchemaName),
    )
    .action(
      cli.action(async (invocation, kind: SchemaName | undefined) => {
        const schema = await schemaNamed(kind, invocation.plugins);
        invocation.data(schema, JSON.stringify(schema, undefined, 2));
        return exitCodes.done;
      }),
    );
}

export function digestCommand(cli: Cli): Command {
  return new Command('digest')
    .description(
      'Print the SHA-256 digest of an installation directory.\n\nUse the digest as the sha256 value of an entry under "artifacts" in the cluster file.',
    )
    .argument('<directory>', 'Installation directory')
    .action(
      cli.action(async (invocation, directory: string) => {
        const sha256 = await digest(directory);
        invocation.data({ path: directory, sha256 }, sha256);
        return exitCodes.done;
      }),
    );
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
