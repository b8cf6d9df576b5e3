import { environment } from './environment.js';
import type { Reach } from './settings.js';

/** A program to spawn here, with its environment. */
export interface Invocation {
  readonly program: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** For a shell: single quotes, with each one inside ended, escaped and begun again. */
export const quoted = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`;

/** A machine that answers no more is noticed within 6 s; nobody is there who could type a password. */
const sshOptions = ['BatchMode=yes', 'ConnectTimeout=5', 'ServerAliveInterval=2', 'ServerAliveCountMax=3'];

/** What is spawned here so that `argv` runs there, with its input and output. */
export function reach(at: Reach, argv: readonly [string, ...string[]]): Invocation {
  switch (at.kind) {
    case 'local':
      return { program: argv[0], args: argv.slice(1), env: environment({}) };
    case 'ssh': {
      const config = at.config === undefined ? [] : ['-F', at.config];
      const options = sshOptions.flatMap((option) => ['-o', option]);
      // The login shell there takes it as one line: https://man.openbsd.org/ssh#DESCRIPTION
      const line = argv.map(quoted).join(' ');
      return { program: 'ssh', args: [...config, '-T', ...options, at.destination, line], env: process.env };
    }
    case 'command': {
      const [program = '', ...args] = at.command;
      return { program, args: [...args, ...argv], env: process.env };
    }
  }
}
