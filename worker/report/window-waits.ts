import { formatMs, formatTime, msBetween } from './format.js';
import type { Summary } from './summary-schema.js';

/** Each time for which a window or a freeze has held a step, in a sentence. */
export const windowLines = ({ windowWaits = [], waitingForWindow, asOf, measurement }: Summary): string[] => [
  ...(waitingForWindow ? [waitingForWindow.text] : []),
  ...windowWaits.map(({ step, why, from, to = asOf, rested }) => {
    const unobserved =
      rested && measurement !== 'off' ? '; the probe was stopped, so clients were not observed' : '';
    return `${step} waited ${formatMs(msBetween(from, to))} from ${formatTime(from)} UTC: ${why}${unobserved}`;
  }),
];
