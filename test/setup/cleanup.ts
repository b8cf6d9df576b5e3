import { sweepAfterwards } from '../../lab/sweep.js';

/** Removes the processes and files that a test run leaves behind, even if it is interrupted or killed. */
export default function setup(): (() => Promise<void>) | undefined {
  return process.env['ROLLGATE_PROGRAMS'] === undefined ? sweepAfterwards() : undefined;
}
