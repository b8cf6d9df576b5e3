import { expect, it } from 'vitest';
import { findPassword } from '../../../../../adapters/systems/postgres/patroni/preflight.js';

it('reads the password of a role from the file that Patroni writes', () => {
  const file = String.raw`10.0.0.1:5432:*:postgres:other
10.0.0.1:5432:*:replicator:sec\:ret\\
`;
  expect(findPassword(file, 'replicator')).toBe(String.raw`sec:ret\ `.trim());
  expect(findPassword(file, 'postgres')).toBe('other');
  expect(findPassword(file, 'nobody')).toBeUndefined();
});
