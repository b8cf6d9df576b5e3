import { Argument, Command, InvalidArgumentError } from 'commander';
import { type Kind, kinds, messageOf, RollgateError } from '../../../core/index.js';
import { digestDirectory } from '../../../platforms/artifact-digest.js';
import { loadPlugins } from '../../../worker/plugins.js';
import { describeValidation } from '../../../worker/report/migration-text.js';
import { adapterSchema, jsonSchema } from '../../spec/index.js';
import type { Cli } from '../cli.js';
import { exitCodes } from '../print-error.js';

export function schemaCommand(cli: Cli): Command {
  return new Command('schema')
    .description('print the JSON Schema of the documents, for editors, or of what an adapter program answers')
    .addArgument(
      new Argument('[kind]', 'one kind instead of all').choices([...Object.keys(kinds), 'adapter']),
    )
    .action(
      cli.action(async (run, kind: Kind | 'adapter' | undefined) => {
        const schema =
          kind === 'adapter' ? adapterSchema() : jsonSchema(kind, await loadPlugins(run.plugins));
        run.data(schema, JSON.stringify(schema, undefined, 2));
        return exitCodes.done;
      }),
    );
}

export function digestCommand(cli: Cli): Command {
  return new Command('digest')
    .description('print the digest of an artifact directory, as a cluster file names it')
    .argument('<directory>')
    .action(
      cli.action(async (run, directory: string) => {
        const sha256 = await digest(directory);
        run.data({ path: directory, sha256 }, sha256);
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
      `${directory} cannot be digested: ${messageOf(error)}`,
      'Name a directory that this user may read and that holds files, directories and links only.',
      { cause: error },
    );
  }
}

export function validateCommand(cli: Cli): Command {
  return new Command('validate')
    .description(
      'compare both sides of a major version upgrade in progress, row by row (exit code 0 equal, 1 they differ)',
    )
    .argument('<migration>', 'name of the source cluster, or a workflow id')
    .option('--sample <n>', 'how many differing rows of each table are listed and counted', rows)
    .option('--values', 'show the values that differ as well: they stay in the history of the comparison')
    .action(
      cli.action(async (run, migration: string, options: { sample?: number; values?: boolean }) => {
        const found = await run.client.validate(migration, options);
        const note =
          found.mismatches === 0
            ? ''
            : '\nMore rows may differ: --sample limits the list and the count for each table.';
        run.data(found, describeValidation(found) + note);
        return found.mismatches === 0 ? exitCodes.done : exitCodes.failed;
      }),
    );
}

function rows(text: string): number {
  const n = Number(text);
  if (Number.isInteger(n) && n >= 1 && n <= 1000) return n;
  throw new InvalidArgumentError('needs a number from 1 to 1000');
}
