import { createInterface } from 'node:readline/promises';
import { RollgateError } from '../../../core/index.js';
import type { Questions } from '../../../adapters/discovery/setup/index.js';
import { type CliContext, Interrupted } from '../cli.js';

/** Prompts on the terminal. Without one, a question that has no default fails and names its flag. */
export function createQuestions({ ask, stderr }: Pick<CliContext, 'ask' | 'stderr'>): Questions {
  const requireTerminal = (question: string, flag: string): NonNullable<typeof ask> => {
    if (ask) return ask;
    throw new RollgateError(
      'USAGE',
      `cannot prompt because standard input is not a terminal: ${question}`,
      `Pass ${flag}.`,
    );
  };
  const untilAnswered = async (read: () => Promise<string>): Promise<string> =>
    (await read()) || untilAnswered(read);
  return {
    isInteractive: ask !== undefined,
    tell: (message) => void stderr.write(`${message}\n`),
    async text(question, flag, fallback = '') {
      if (!ask && fallback !== '') return fallback;
      const read = requireTerminal(question, flag);
      return untilAnswered(
        async () => (await read(`${question}${fallback && ` [${fallback}]`}: `)).trim() || fallback,
      );
    },
    async secret(question, flag) {
      requireTerminal(question, flag);
      return untilAnswered(() => readWithoutEcho(`${question}: `, stderr));
    },
    confirm: async (question, flag) =>
      /^y(es)?$/i.test((await requireTerminal(question, flag)(`${question} [y/N] `)).trim()),
  };
}

async function readWithoutEcho(prompt: string, stderr: CliContext['stderr']): Promise<string> {
  // In terminal mode, readline turns the echo off. Without an output stream, it does not show the line itself.
  const terminal = createInterface({ input: process.stdin, terminal: true, historySize: 0 });
  stderr.write(prompt);
  try {
    return await new Promise((resolve, reject) => {
      terminal.once('line', resolve);
      terminal.once('close', () => reject(new Interrupted('It is safe to run "rollgate init" again.')));
    });
  } finally {
    terminal.close();
    stderr.write('\n');
  }
}
