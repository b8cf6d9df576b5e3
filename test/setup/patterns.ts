import { expect } from 'vitest';

/** Marks the tester as registered, because one process may run many test files. */
const isSet = Symbol.for('rollgate.patterns');

/**
 * Makes a regular expression in an expected object match against the actual string. Otherwise `toMatchObject`
 * would accept any value, because a RegExp has no keys that could differ.
 */
if (!(isSet in globalThis)) {
  Object.assign(globalThis, { [isSet]: true });
  expect.addEqualityTesters([
    (actual, expected) =>
      expected instanceof RegExp && !(actual instanceof RegExp)
        ? typeof actual === 'string' && expected.test(actual)
        : undefined,
  ]);
}
