import { expect, it } from 'vitest';
import { formatLsn } from '../../../../adapters/systems/postgres/server/primary.js';
import { parseControlFile } from '../../../../adapters/systems/postgres/upgrade/switchover/control-file.js';
import { crc32c } from '../../../support/postgres/crc32c.js';
import { createRandom } from '../../core/random.js';

const seed = Number(process.env['ROLLGATE_SEED'] ?? 6);

interface Written {
  readonly version: number;
  readonly state: number;
  readonly identifier: bigint;
  readonly checkpoint: bigint;
  readonly timeline: number;
  readonly segment: number;
}
const checksumAt = 288;

/** Builds a control file in the 64-bit layout of PostgreSQL's src/include/catalog/pg_control.h. */
function controlFile({ version, state, identifier, checkpoint, timeline, segment }: Written): Buffer {
  const bytes = Buffer.alloc(8192);
  bytes.writeBigUInt64LE(identifier, 0);
  bytes.writeUInt32LE(version, 8);
  bytes.writeInt32LE(state, 16);
  bytes.writeBigUInt64LE(checkpoint, 32);
  bytes.writeUInt32LE(timeline, 48);
  bytes.writeDoubleLE(1234567, 208);
  [8192, 131072, 8192, segment].forEach((size, i) => bytes.writeUInt32LE(size, 216 + 4 * i));
  bytes.writeUInt32LE(crc32c(bytes.subarray(0, checksumAt)), checksumAt);
  return bytes;
}

/** Returns the end LSN of a shutdown checkpoint at `start`, skipping WAL page and segment headers. */
function endOf(start: bigint, segment: bigint): bigint {
  let at = start;
  for (let left = 24 + 2 + 88; left > 0; left--) {
    if (at % 8192n === 0n) at += at % segment === 0n ? 40n : 24n;
    at++;
  }
  return (at + 7n) & ~7n;
}

it('R-ROLL-7: parses a control file, computes the end of WAL and rejects corruption', () => {
  const { pick, next } = createRandom(seed);
  const below = (most: number): number => Math.floor(next() * most);
  for (let round = 0; round < 150; round++) {
    const segment = pick([1, 16, 64, 1024]) * 2 ** 20;
    // Include positions near page and segment ends. A record never starts inside a header.
    const page = BigInt(below(2 ** 24)) * 8192n + (next() < 0.3 ? BigInt(segment) * 3n - 8192n : 0n);
    const written: Written = {
      version: pick([1300, 1700, 1800]),
      state: below(7),
      segment,
      timeline: 1 + below(99),
      identifier: BigInt(below(2 ** 31)) * 2n ** 32n + BigInt(below(2 ** 31)),
      checkpoint: page + BigInt(40 + 8 * below((8192 - 40) / 8)),
    };
    const bytes = controlFile(written);
    const told = `seed ${seed}, round ${round}`;
    expect(parseControlFile(bytes), told).toEqual({
      systemIdentifier: String(written.identifier),
      timeline: written.timeline,
      cleanPrimary: written.state === 1,
      cleanStandby: written.state === 2,
      inRecovery: written.state === 2 || written.state === 5,
      checkpoint: formatLsn(written.checkpoint),
      end: formatLsn(endOf(written.checkpoint, BigInt(segment))),
    });
    const at = below(checksumAt + 4);
    bytes[at] = (bytes[at] ?? 0) ^ (1 << below(8));
    expect(() => parseControlFile(bytes), `${told}, with another bit in byte ${at}`).toThrow();
  }
});

it('R-ROLL-7: agrees with pg_controldata and pg_waldump on a control file of PostgreSQL 19.0', () => {
  const recorded =
    'lli7c6NzN2txBwAAjZUTDAEAAAAAAAAApnM3awAAAAAo0XUBAAAAACjRdQEAAAAAAQAAAAEAAAABAAAAAQAAAAAAAAAAAAAAlgIAAAAAAADjNAAAAQAAAAEAAAAAAAAAjgIAAAEAAAABAAAAAQAAAKZzN2sAAAAAAAAAAAAAAAAAAAAAAAAAAOgDAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAQAAAAAAAABkAAAACAAAAAoAAAAAAAAAgAAAAAAAAAAIAAAAAAAAAIfWMkEAIAAAAAACACAAAAAAIAAAAAAAAUAAAAAgAAAAzAcAAAAIAAABAAAAAQAAAAEAAAABw9D61/Rk6qjVRvnq3AKkSjmOfgKcz3yUH1srWc2IsyEAAAAygMQl';
  expect(parseControlFile(Buffer.from(recorded, 'base64'))).toMatchObject({
    systemIdentifier: '7725770831635896470',
    cleanPrimary: true,
    timeline: 1,
    checkpoint: { offset: 0x175d128 },
    end: { offset: 0x175d1a8 },
  });
});
