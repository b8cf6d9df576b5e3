import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { loadCodec } from '../../../adapters/registry/codec.js';

const directory = mkdtempSync(join(tmpdir(), 'rollgate-codec-'));
afterAll(() => rmSync(directory, { recursive: true }));

function moduleWith(name: string, text: string): string {
  const file = join(directory, `${name}.mjs`);
  writeFileSync(file, text);
  return file;
}

const codec = '{ encode: async (p) => p, decode: async (p) => p }';

describe('R-SAFE-1: loading a payload codec module', () => {
  it.each([
    ['a PayloadCodec', `export default ${codec}`, 1],
    ['a DataConverter', `export default { payloadCodecs: [${codec}, ${codec}] }`, 2],
  ])('accepts %s', async (name, text, count) => {
    expect(await loadCodec(moduleWith(name, text))).toHaveLength(count);
  });

  it.each([
    ['no default export', `export const codec = ${codec}`, 'encode and decode'],
    ['half a codec', 'export default { encode: async (p) => p }', 'encode and decode'],
    ['a converter without codecs', 'export default { payloadCodecs: [] }', 'encode and decode'],
    ['a fault', 'throw new Error("no key")', ': no key'],
  ])('PLUGIN_REFUSED: %s', async (name, text, message) => {
    await expect(loadCodec(moduleWith(name, text))).rejects.toMatchObject({
      code: 'PLUGIN_REFUSED',
      message: expect.stringContaining(message) as string,
    });
  });
});
