import { Command, Help, Option } from 'commander';
import { defaultTaskQueue } from '../../core/index.js';
import { version } from '../../worker/version.js';
import { type Cli, type CliContext, createCli, type OutputFormat, outputFormats } from './cli.js';
import { adapterCommand } from './commands/adapter.js';
import { controlCommand, plainControls } from './commands/control.js';
import { discoverCommand } from './commands/discover.js';
import { drainCommand, rejoinCommand } from './commands/drain.js';
import { digestCommand, schemaCommand, validateCommand } from './commands/files.js';
import { explainCommand } from './commands/explain.js';
import { formCommand } from './commands/form.js';
import { changeStorageCommand, growCommand } from './commands/grow.js';
import { hostAccessCommand } from './commands/host-access.js';
import { rescheduleCommand } from './commands/reschedule.js';
import { listCommand, reportCommand, statusCommand, watchCommand } from './commands/runs.js';
import { migrateCommand, planCommand, startCommand } from './commands/start.js';
import { trainCommand } from './commands/train.js';
import { upgradeCommand } from './commands/upgrade.js';
import { doctorCommand, workerCommand } from './commands/worker.js';
import { examples } from './examples.js';
import { pluginOption } from './options.js';
import { exitCodes, printError } from './print-error.js';

/**
 * The command line on top of the client.
 *
 * @param argv without the program's own name
 * @returns the exit code
 */
export async function runCli(argv: readonly string[], context: CliContext): Promise<number> {
  const { program, cli } = buildProgram(context);
  try {
    if (argv.length === 0) {
      context.stderr.write(program.helpInformation());
      return exitCodes.usage;
    }
    await program.parseAsync([...argv], { from: 'user' });
    return cli.exitCode();
  } catch (error) {
    return printError(context, error, outputOf(argv));
  } finally {
    await cli.close();
  }
}

export function buildProgram(context: CliContext): { program: Command; cli: Cli } {
  const program = new Command('rollgate');
  const cli = createCli(context, program);
  program
    .description('Upgrades of replicated databases that must not stop, as durable Temporal workflows.')
    .version(version)
    .addOption(
      new Option('-o, --output <format>', 'form of the data on stdout')
        .choices(outputFormats)
        .default('text'),
    )
    .addOption(
      new Option('--task-queue <name>', 'task queue of the workers')
        .env('ROLLGATE_TASK_QUEUE')
        .default(defaultTaskQueue),
    )
    .addOption(pluginOption())
    .addOption(
      new Option('--codec <file>', 'module with the payload codec by which Temporal stores runs').env(
        'ROLLGATE_CODEC',
      ),
    )
    .addHelpText('after', exitCodeHelp);
  const groups: Readonly<Record<string, readonly Command[]>> = {
    'To begin:': [
      discoverCommand(cli),
      hostAccessCommand(cli),
      workerCommand(cli),
      doctorCommand(cli),
      upgradeCommand(cli),
    ],
    'Plan and run documents of your own:': [
      planCommand(cli),
      startCommand(cli),
      schemaCommand(cli),
      digestCommand(cli),
    ],
    'See runs:': [
      watchCommand(cli),
      statusCommand(cli),
      listCommand(cli),
      reportCommand(cli),
      explainCommand(cli),
    ],
    'Steer a run:': [...plainControls.map((action) => controlCommand(cli, action)), rescheduleCommand(cli)],
    'Many clusters:': [trainCommand(cli)],
    'Nodes and members:': [
      growCommand(cli),
      changeStorageCommand(cli),
      drainCommand(cli),
      rejoinCommand(cli),
      formCommand(cli),
    ],
    'Major version upgrades:': [validateCommand(cli), migrateCommand(cli)],
    'Services of your own:': [adapterCommand(cli)],
  };
  const commands = Object.entries(groups).flatMap(([heading, some]) =>
    some.map((command) => {
      const example = examples[command.name()];
      if (example !== undefined) command.addHelpText('after', `\nExample:\n  ${example}`);
      return command.helpGroup(heading);
    }),
  );
  for (const command of commands) program.addCommand(command);
  for (const command of [program, ...commands, ...commands.flatMap((c) => c.commands)]) {
    command
      .exitOverride()
      .configureHelp({
        showGlobalOptions: true,
        optionDescription(option) {
          const text = Help.prototype.optionDescription.call(this, option);
          return option.mandatory ? `${text} (required)` : text;
        },
      })
      .configureOutput({
        writeOut: (text) => void context.stdout.write(text),
        writeErr: (text) => void context.stderr.write(text),
        // Told by printError, in the same words and on the same stream as every other error.
        outputError: () => undefined,
      });
  }
  return { program, cli };
}

/** The format asked for, also where the arguments could not be parsed. */
function outputOf(argv: readonly string[]): OutputFormat {
  const found = argv.map(
    (arg, i) =>
      /^(?:-o|--output)(?:=?(.+))?$/.exec(arg)?.[1] ??
      (/^(?:-o|--output)$/.test(arg) ? argv[i + 1] : undefined),
  );
  return outputFormats.find((format) => found.includes(format)) ?? 'text';
}

const exitCodeHelp = `
Exit codes: 0 done, 1 failed, 2 usage or invalid spec, 3 rolled back cleanly, 4 compensation incomplete,
5 waiting for approval, 6 not found or already running, 10 plan: already done, 124 wait timed out, 130 interrupted.
Temporal is found by the standard environment: TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE, TEMPORAL_API_KEY, TEMPORAL_TLS_*.`;
