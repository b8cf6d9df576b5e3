import { once } from 'node:events';
import { Command } from 'commander';
import { aligned } from '../../../core/format.js';
import { send } from '../../../embedded/protocol.js';
import { logFile, readState, stateDirectory, unfinishedWorkflows } from '../../../embedded/state.js';
import type { Cli, Invocation } from '../cli.js';
import { exitCodes } from '../print-error.js';

/** Creates `rollgate embedded`. Its subcommands never start the service. */
export function embeddedCommand(cli: Cli): Command {
  const status = new Command('status')
    .description('Show the addresses, processes and unfinished runs of the embedded Temporal service.')
    .action(cli.action(printStatus));
  const stop = new Command('stop')
    .description('Stop the embedded Temporal service and its workers.\n\nRun histories and reports are kept.')
    .option('--force', 'Stop even if a run is unfinished; the next command resumes the run')
    .action(
      cli.action(async (invocation, { force = false }: { readonly force?: boolean }) => {
        const exchange = await send(stateDirectory(invocation.context.env), { kind: 'stop', force });
        // The connection closes when the supervisor exits.
        if (exchange) await once(exchange.socket, 'close');
        return printStatus(invocation);
      }),
    );
  return new Command('embedded')
    .description(
      'Inspect or stop the embedded Temporal service.\n\nOther commands start the service if no Temporal service is configured.',
    )
    .addCommand(status)
    .addCommand(stop);
}

async function printStatus(invocation: Invocation): Promise<number> {
  const directory = stateDirectory(invocation.context.env);
  const { status, socket } = (await send(directory, { kind: 'status' })) ?? {};
  socket?.destroy();
  const unfinished = status?.unfinished ?? unfinishedWorkflows(await readState(directory));
  const rows = [
    ['Service:', status ? `running (PID ${status.pids.supervisor})` : 'stopped'],
    ['Unfinished runs:', unfinished.join(', ') || 'none'],
    ['State directory:', directory],
    ['Log file:', logFile(directory)],
  ];
  if (status)
    rows.push(
      ['Temporal UI:', status.ui],
      ['Worker PIDs:', status.pids.workers.join(', ') || 'none'],
      ...status.warnings.map((warning) => ['Warning:', warning]),
    );
  else if (unfinished.length > 0) rows.push(['To resume:', 'rollgate list']);
  invocation.data(
    { running: status !== undefined, directory, ...status, unfinished },
    aligned(rows).join('\n'),
  );
  return exitCodes.done;
}
