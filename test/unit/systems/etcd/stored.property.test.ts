import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import {
  databasePath,
  readStoredState,
} from '../../../../adapters/systems/etcd/formation/stored-membership.js';
import { createRandom } from '../../core/random.js';

const seed = Number(process.env['ROLLGATE_SEED'] ?? 7);
const pageSize = 4096;
const [branch, leaf, meta] = [1, 2, 4];
type Item = readonly [key: string, value: Buffer, isBucket?: boolean];

/**
 * Builds a bbolt database with at most `keysPerLeaf` keys in each leaf page. See
 * https://github.com/etcd-io/bbolt/blob/main/internal/common/page.go
 */
function database(
  buckets: ReadonlyMap<string, readonly (readonly [string, string])[]>,
  keysPerLeaf: number,
): Buffer {
  const pages = [Buffer.alloc(pageSize), Buffer.alloc(pageSize)];
  const page = (flags: number, items: readonly Item[], id = 0): Buffer => {
    const heads = Buffer.alloc(16 + 16 * items.length);
    heads.writeBigUInt64LE(BigInt(id), 0);
    heads.writeUInt16LE(flags, 8);
    heads.writeUInt16LE(items.length, 10);
    let data = Buffer.alloc(0);
    items.forEach(([key, value, isBucket], i) => {
      const at = 16 + 16 * i;
      const position = heads.length + data.length - at;
      if (flags === branch) {
        heads.writeUInt32LE(position, at);
        heads.writeUInt32LE(key.length, at + 4);
        value.copy(heads, at + 8);
        data = Buffer.concat([data, Buffer.from(key)]);
      } else {
        [isBucket ? 1 : 0, position, Buffer.byteLength(key), value.length].forEach((n, j) =>
          heads.writeUInt32LE(n, at + 4 * j),
        );
        data = Buffer.concat([data, Buffer.from(key), value]);
      }
    });
    return Buffer.concat([heads, data]);
  };
  const number = (n: number): Buffer => {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64LE(BigInt(n));
    return bytes;
  };
  /** Appends a page, with overflow pages if needed, and returns its ID. */
  const put = (flags: number, items: readonly Item[]): number => {
    const id = pages.length;
    const bytes = page(flags, items, id);
    const count = Math.ceil(bytes.length / pageSize);
    bytes.writeUInt32LE(count - 1, 12);
    const whole = Buffer.concat([bytes, Buffer.alloc(count * pageSize - bytes.length)]);
    for (let i = 0; i < count; i++) pages.push(whole.subarray(i * pageSize, (i + 1) * pageSize));
    return id;
  };
  const top = [...buckets].map(([name, all]): Item => {
    const items = all.map(([key, value]): Item => [key, Buffer.from(value)]);
    if (items.length <= 1) return [name, Buffer.concat([Buffer.alloc(16), page(leaf, items)]), true];
    const leaves: Item[] = [];
    for (let i = 0; i < items.length; i += keysPerLeaf) {
      const part = items.slice(i, i + keysPerLeaf);
      leaves.push([part[0]?.[0] ?? '', number(put(leaf, part))]);
    }
    return [name, Buffer.concat([number(put(branch, leaves)), Buffer.alloc(8)]), true];
  });
  const root = put(leaf, top);
  [0, 1].forEach((transaction) => {
    const bytes = pages[transaction] ?? Buffer.alloc(0);
    bytes.writeUInt16LE(meta, 8);
    [0xed0cdaed, 2, pageSize].forEach((n, i) => bytes.writeUInt32LE(n, 16 + 4 * i));
    // The older meta page points to an invalid root.
    number(transaction === 1 ? root : 999).copy(bytes, 32);
    number(transaction).copy(bytes, 64);
    let hash = 0xcbf29ce484222325n;
    for (const byte of bytes.subarray(16, 72))
      hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
    bytes.writeBigUInt64LE(hash, 72);
  });
  return Buffer.concat(pages);
}

it('R-FORM-2: reads members from a bbolt file, and does not hang on a corrupt one', async () => {
  const { pick, chance, next } = createRandom(seed);
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-stored-'));
  const file = databasePath(directory);
  mkdirSync(dirname(file), { recursive: true });
  // Write a WAL metadata record whose field 1, the member ID, is 0x7b.
  mkdirSync(join(directory, 'member', 'wal'));
  const record = Buffer.from([6, 0, 0, 0, 0, 0, 0, 0, 8, 1, 0x1a, 2, 8, 0x7b]);
  writeFileSync(join(directory, 'member', 'wal', '0.wal'), record);
  try {
    for (let round = 0; round < 60; round++) {
      const members = Array.from({ length: 1 + Math.floor(next() * 12) }, (_, i) => ({
        id: i === 0 ? '7b' : (BigInt(Math.floor(next() * 2 ** 52)) * 2048n + BigInt(i)).toString(16),
        name: pick(['', 'm-1', 'größe', 'x'.repeat(3000)]),
        peerUrls: [`http://10.0.0.${i}:2380`],
      }));
      const values = members.map(({ id, name, peerUrls }): [string, string] => [
        id,
        `{"id":${BigInt(`0x${id}`)},"peerURLs":${JSON.stringify(peerUrls)}${name === '' ? '' : `,"name":"${name}"`}}`,
      ]);
      const version: [string, string][] = chance(0.5) ? [['clusterVersion', '3.6.0']] : [];
      const bytes = database(
        new Map([
          ['cluster', version],
          ['key', []],
          ['members', values],
        ]),
        1 + Math.floor(next() * 4),
      );
      const told = `seed ${seed}, round ${round}`;
      writeFileSync(file, bytes);
      expect(await readStoredState(directory), told).toEqual({
        members,
        alone: members.length === 1,
        series: version.length === 0 ? undefined : '3.6',
      });
      if (chance(0.5)) writeFileSync(file, bytes.subarray(0, Math.floor(next() * bytes.length * 0.9)));
      else {
        for (let i = 0; i < 20; i++) bytes[Math.floor(next() * bytes.length)] = Math.floor(next() * 256);
        writeFileSync(file, bytes);
      }
      const read = await readStoredState(directory).then(
        () => 'read',
        (error: unknown) => error,
      );
      expect(read === 'read' || read instanceof Error, told).toBe(true);
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
});
