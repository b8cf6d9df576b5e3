import { stepName } from '../../core/plan/step-name.js';
import { formatElapsed, formatTime } from './format.js';
import type { Summary } from './summary-schema.js';

export const windowLines = ({ windowWaits = [], waitingForWindow, asOf, measurement }: Summary): string[] => [
  ...(waitingForWindow ? [waitingForWindow.text] : []),
  ...windowWaits.map(({ step, why, from, to = asOf, rested: probeStopped }) => {
    const unobserved =
      probeStopped && measurement !== 'off'
        ? '; the write probe was stopped during the wait, so availability was not measured'
        : '';
    return `Step ${stepName(step)} waited ${formatElapsed(from, to)} starting at ${formatTime(from)} UTC (${why})${unobserved}`;
  }),
];
