import type { Code, RiskName } from '../../core/codes.js';

/*
 * Fails `npm run types` if the catalog no longer restricts names, for example because a file in `client/codes`
 * lacks `as const`. The compiler does not report errors in `catalog.d.ts` itself.
 */

// @ts-expect-error The code is misspelled.
export const code: Code = 'NO_QUOROM';
// @ts-expect-error The risk name is misspelled.
export const risk: RiskName = 'settings/archive_mode';
