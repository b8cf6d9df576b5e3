import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { messageOf, RollgateError } from '../../core/index.js';

/**
 * Converts a path relative to the current directory to a `file:` URL. A `file:` URL is returned unchanged.
 */
export const moduleUrl = (file: string): string =>
  file.startsWith('file:') ? file : pathToFileURL(resolve(file)).href;

/**
 * Imports an operator-supplied plugin or codec and returns its default export.
 * @throws PLUGIN_REFUSED if the import fails.
 */
export async function loadModule(kind: 'codec' | 'plugin', file: string): Promise<unknown> {
  try {
    return ((await import(moduleUrl(file))) as { readonly default?: unknown }).default;
  } catch (error) {
    throw new RollgateError(
      'PLUGIN_REFUSED',
      `could not load ${kind} ${file}: ${messageOf(error)}`,
      'Specify a module that Node.js can import, and make sure that its dependencies are installed.',
      { cause: error },
    );
  }
}
