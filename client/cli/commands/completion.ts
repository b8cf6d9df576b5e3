import { Command } from 'commander';
import type { Cli } from '../cli.js';

export function completionCommand(_cli: Cli): Command {
  return new Command('completion');
}
