import type { Router } from '../ports/router.js';

/** Returns how long the result of a router's `prepareRelease` remains valid, in milliseconds. */
export const preparedReleaseMsOf = ({ preparedReleaseMs = 2000 }: Router): number => preparedReleaseMs;
