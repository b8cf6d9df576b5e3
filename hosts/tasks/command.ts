import type { TaskSpec } from '../../core/kinds/maintenance/spec.js';

/** Returns the command line of a task. The variable is an argument, because sudo resets the environment. */
export const taskCommand = ({ command = [] }: TaskSpec, node: string): string[] => [
  'env',
  `ROLLGATE_NODE=${node}`,
  ...command,
];
