import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

const root = dirname(createRequire(import.meta.url).resolve('rollgate/package.json'));

/** Resolves a path against the repository root, whether this module runs from source or from `dist`. */
export const inCheckout = (...path: string[]): string => join(root, ...path);
