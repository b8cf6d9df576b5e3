import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { messageOf, RollgateError } from '../../core/index.js';

export const moduleUrl = (file: string): string =>
  file.startsWith('file:') ? file : pathToFileURL(resolve(file)).href;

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
