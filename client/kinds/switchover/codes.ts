import type { Codes } from '../../codes/explanation.js';

export const switchoverCodes = {
  SWITCHOVER_UNDONE: {
    means:
      'The primary role moved again before `rollgate switchover` finished, so the result is not the requested one.',
    help: 'Find the cause in the logs of the servers and the cluster manager. Then abort the run, and start another switchover.',
  },
} as const satisfies Codes;
