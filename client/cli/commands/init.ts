import { Command } from 'commander';
import type { Cli } from '../cli.js';

export function initCommand(_cli: Cli): Command {
  return new Command('init');
}
