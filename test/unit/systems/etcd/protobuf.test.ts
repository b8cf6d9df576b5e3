import { expect, test } from 'vitest';
import { decodeMessage, encodeMessage } from '../../../../adapters/systems/etcd/protobuf.js';

const bytes = (hex: string) => Buffer.from(hex.replaceAll(' ', ''), 'hex');

test('decodes a 64-bit member ID exactly and skips undeclared fields', () => {
  expect(decodeMessage('Metadata', bytes('08 fdffffffffffffffff01 10 07'))).toEqual({
    NodeID: String(2n ** 64n - 3n),
  });
});

test('decodes an unsigned hash and the negative revision of a store that was never compacted', () => {
  const response = bytes('0a 04 0801 182a  10 ffffffff0f  18 ffffffffffffffffff01');
  expect(decodeMessage('HashKVResponse', response)).toEqual({
    header: { revision: '42' },
    hash: 2 ** 32 - 1,
    compact_revision: '-1',
  });
});

test('encodes a revision that exceeds 32 bits', () => {
  expect(encodeMessage('HashKVRequest', { revision: Number.MAX_SAFE_INTEGER })).toEqual(
    bytes('08 ffffffffffffff0f'),
  );
});

test('rejects a truncated message', () => {
  expect(() => decodeMessage('Record', bytes('08 01 1a 05 08'))).toThrow();
});
