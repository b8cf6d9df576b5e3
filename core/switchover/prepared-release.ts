import type { Router } from '../ports/router.js';

export const preparedReleaseMsOf = ({ preparedReleaseMs = 2000 }: Router): number => preparedReleaseMs;
