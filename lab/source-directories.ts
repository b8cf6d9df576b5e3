import { readFileSync } from 'node:fs';
import { inCheckout } from './checkout.js';

const { include } = JSON.parse(readFileSync(inCheckout('tsconfig.build.json'), 'utf8')) as {
  include: string[];
};

/** The top-level directories that make up the published package. */
export const sourceDirectories: readonly string[] = include.filter((directory) => directory !== 'lab');

/** The source directories that contain shell scripts for database and proxy hosts. */
export const scriptDirectories: readonly string[] = ['adapters'];
