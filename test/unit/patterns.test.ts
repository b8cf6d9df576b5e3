import { expect, it } from 'vitest';

it('toMatchObject matches strings against nested regular expressions', () => {
  const seen = { code: 'C', message: 'a lags' };
  expect(seen).toMatchObject({ message: /lags/ });
  expect(seen).not.toMatchObject({ message: /leads/ });
  expect([seen]).not.toMatchObject([{ message: /leads/ }]);
  expect({ message: undefined }).not.toMatchObject({ message: /leads/ });
});
