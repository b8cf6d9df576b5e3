import { Argument, Command, InvalidArgumentError } from 'commander';
import type { Cli } from '../cli.js';
import { schemaName, storedKind } from '../../../adapters/spec/former-spellings.js';
import { requestableKinds } from '../../../adapters/spec/selectors.js';

const schemaNames = ['Cluster', ...requestableKinds.map(schemaName), 'adapter', 'workflows'];

/** Accepts either name of a renamed document kind, and returns the stored name, which keys the schemas. */
function parseSchemaName(name: string): string {
  if (schemaNames.includes(schemaName(name))) return storedKind(name);
  throw new InvalidArgumentError(`Allowed choices are ${schemaNames.join(', ')}.`);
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
    .action(cli.localAction(async () => (await import('../actions/files.js')).printSchema));
}

export function digestCommand(cli: Cli): Command {
  return new Command('digest')
    .description(
      'Print the SHA-256 digest of an installation directory.\n\nUse the digest as the sha256 value of an entry under "artifacts" in the cluster file.',
    )
    .argument('<directory>', 'Installation directory')
    .action(cli.localAction(async () => (await import('../actions/files.js')).printDigest));
}
