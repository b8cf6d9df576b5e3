import { expect, test } from 'vitest';
import { asRollgateError, grpcCode } from '../../../adapters/temporal/errors.js';

test.each([
  ['Namespace orders is not found.', 'TEMPORAL_UNREACHABLE'],
  ['workflow not found for ID: rollgate/orders', 'RUN_NOT_FOUND'],
])('the gRPC error "%s" is reported as %s', (details, code) => {
  const error = Object.assign(new Error(details), { code: grpcCode.notFound, details, metadata: {} });
  expect(asRollgateError(error, 'rollgate/orders').code).toBe(code);
});
