import type { TaskSpec } from '../../../core/spec-tasks.js';

/** The variable is an argument, because sudo resets the environment. */
export const taskCommand = ({ command = [] }: TaskSpec, node: string): string[] => [
  'env',
  `ROLLGATE_NODE=${node}`,
  ...command,
];
