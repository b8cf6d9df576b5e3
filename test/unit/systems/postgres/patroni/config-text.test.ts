import { expect, it } from 'vitest';
import { isCollection, parse, parseDocument } from 'yaml';
import { newCommands } from '../../../../../adapters/systems/postgres/patroni/in-place/config-file.js';
import { applyOverrides } from '../../../../../adapters/systems/postgres/patroni/in-place/config-text.js';

const original = `bootstrap:
  dcs:
    postgresql:
      data_dir: unrelated
postgresql: # local
    create_replica_methods:
    - pgbackrest
    # fallback
    - basebackup

    data_dir: '/data/14' # SSD
    use_unix_socket: on
`;
const overrides = {
  postgresql: { data_dir: '/data/18', bin_dir: '/bin/18', create_replica_methods: ['basebackup'] },
  tags: { nostream: true },
};

it.each([
  ['no tags', original],
  ['no final newline', original.trimEnd()],
  ['an empty section', `tags:\n${original}`],
  ['an existing tag', `---\n${original}tags:\n  nostream: false\n`],
  ['an empty value', `${original}    bin_dir:\n`],
])('edits a file with %s, and restores it exactly', (_, text) => {
  const edited = applyOverrides(text, '18', overrides) ?? '';
  expect(parse(edited)).toMatchObject({
    ...overrides,
    bootstrap: { dcs: { postgresql: { data_dir: 'unrelated' } } },
  });
  expect(applyOverrides(edited, '18', overrides)).toBe(edited);
  expect(applyOverrides(edited, '18', {})).toBe(text);
});

it("preserves an earlier upgrade and an operator's changes when it restores the file", () => {
  const at17 = applyOverrides(original, '17', { postgresql: { data_dir: '/data/17' } }) ?? '';
  const at18 = applyOverrides(at17, '18', overrides) ?? '';
  expect(applyOverrides(`name: a\n${at18}`, '18', {})).toBe(`name: a\n${at17}`);
});

it.each([
  'postgresql: { data_dir: /data/14, listen: x }\n',
  'postgresql:\n  data_dir: &data /data/14\n  config_dir: *data\n',
  'postgresql:\n  data_dir: /a\n  data_dir: /b\n',
])('rejects a file that cannot be edited line by line: %j', (text) => {
  expect(applyOverrides(text, '18', overrides)).toBeUndefined();
});

it('replaces the data directory in the command of a replica creation method, and nothing else', () => {
  const edit = (text: string): string => {
    const value = (path: string): unknown => {
      const node = parseDocument(text).getIn(path.split('.'));
      return isCollection(node) ? node.toJSON() : node;
    };
    return applyOverrides(text, '18', newCommands({ value }, '/data/14', '/data/18')) ?? '';
  };
  const text = `${original}    wal_g:\n      command: wal-g --config=/data/14.json backup-fetch /data/14 LATEST\n      keep_data: no\n`;
  const edited = edit(text);
  expect(parse(edited, { version: '1.1' })).toHaveProperty('postgresql.wal_g', {
    command: 'wal-g --config=/data/14.json backup-fetch /data/18 LATEST',
    keep_data: false,
  });
  expect(edit(edited)).toBe(edited);
  expect(applyOverrides(edited, '18', {})).toBe(text);
  expect(applyOverrides(original, '18', { 'postgresql.wal_g': { command: '' } })).toBeUndefined();
});
