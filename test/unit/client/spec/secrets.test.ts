import { describe, expect, test } from 'vitest';
import { parseSpecs, SpecError } from '../../../../adapters/spec/index.js';
import { showValue } from '../../../../adapters/spec/show-value.js';

/** A secret that must never appear in a message, regardless of its location in the file. */
const canary = 'hunter2Canary';

const withSettings = (settings: string, address = '127.0.0.1:5431'): string => `apiVersion: rollgate/v1
kind: Cluster
metadata: { name: orders }
spec:
  system: postgres
  settings:
    user: rollgate
${settings}
  nodes:
    - id: pg-1
      address: "${address}"
      host: { kind: local, directory: /srv/pg-1 }
`;

const texts: Record<string, string> = {
  'a plain password': withSettings(`    password: ${canary}`),
  'a quoted password': withSettings(`    password: "${canary}"`),
  'a reference with a secret in it': withSettings(`    password: "env:${canary}!"`),
  'a password that is a map': withSettings(`    password: { ${canary}: 1 }`),
  'a password under a mistyped key': withSettings(`    pasword: ${canary}`),
  'a password without a space after the colon': withSettings('').replace(
    'settings:\n    user: rollgate\n',
    `settings: { user: rollgate, password:${canary} }\n`,
  ),
  'a password that YAML parses as an alias': withSettings(`    password: *${canary}`),
  'a password that YAML parses as a tag': withSettings(`    password: !${canary} x`),
  'a password with a colon': withSettings(`    password: a: ${canary}`),
  'a password with a quote left open': withSettings(`    password: "${canary}`),
  'a password in an address': withSettings('', `postgres://rollgate:${canary}@db:5432/orders`),
  'a password alongside other problems': withSettings(`    password: ${canary}\n    database: [${canary}]`),
  'a password without a colon': withSettings(`    tls: { password ${canary} }`),
  'a webhook URL without a scheme': withSettings(`  notify: [{ webhook: ops.example/${canary} }]`),
  'a webhook URL without a key': withSettings(`  notify: [ops.example/${canary}, { ops.example/${canary} }]`),
  'a key instead of the name of its file': withSettings(`    tls: { key: [${canary}] }`),
};

describe('R-SPEC-3: error messages never contain secrets', () => {
  test.each(Object.entries(texts))('%s', (_, text) => {
    expect(text).toContain(canary);
    let error: unknown;
    try {
      parseSpecs([{ file: 'cluster.yaml', text }]);
    } catch (thrown) {
      error = thrown;
    }
    expect(error).toBeInstanceOf(SpecError);
    if (!(error instanceof SpecError)) return;
    const everything = [error.message, error.remedy, error.stack, JSON.stringify(error.problems)].join('\n');
    expect(everything).not.toContain(canary);
    expect(everything).not.toContain(String(canary.length) + ' characters');
  });

  test('suggests a secret reference for a literal password', () => {
    expect(() => parseSpecs([{ file: 'c.yaml', text: texts['a plain password'] ?? '' }])).toThrow(
      /c\.yaml:8:15 spec\.settings\.password: .*literal value.*env:NAME/,
    );
  });

  test('hides a numeric password', () => {
    const text = withSettings('    password: 81349772');
    expect(() => parseSpecs([{ file: 'c.yaml', text }])).toThrow(/a number .*hidden/);
    expect(() => parseSpecs([{ file: 'c.yaml', text }])).not.toThrow(/81349772/);
  });

  test.each([
    ['settings', 'password'],
    ['settings', 'apiKey'],
    ['tls', 'key', 0],
    ['settings', 'auth_token'],
  ])('hides values under a sensitive key: %s %s', (...path) => {
    for (const value of [canary, 81349772, true]) expect(showValue(value, path)).not.toContain(String(value));
  });

  test.each([`https://host/${canary}`, `user:${canary}@host`, canary.repeat(5), `${canary}\n`])(
    'hides text that may contain a secret under any key: %j',
    (value) => expect(showValue(value, ['spec', 'address'])).not.toContain(canary),
  );

  test('shows values that cannot be secrets', () => {
    expect(showValue('db-1:5432', ['spec', 'address'])).toBe('"db-1:5432"');
    expect(showValue(17.1, ['spec', 'to'])).toBe('the number 17.1');
  });
});
