import { expect, it } from 'vitest';
import { formatConninfo, parseConninfo } from '../../../../adapters/systems/postgres/server/conninfo.js';
import { createRandom } from '../../core/random.js';

it('parses and round-trips random libpq connection strings', () => {
  const seed = Number(process.env['ROLLGATE_SEED'] ?? 5);
  const { pick, chance, next } = createRandom(seed);
  const some = (most: number): string => pick([' ', '\n', '\t']).repeat(Math.floor(next() * (most + 1)));
  const characters = ['a', 'Z', '0', ' ', "'", '\\', '=', '"', ',', '/', ':', '$', 'ü', '\n'] as const;
  for (let round = 0; round < 2000; round++) {
    const pairs = ['host', 'port', 'password', 'application_name', 'sslmode']
      .filter(() => chance(0.6))
      .map(
        (key) =>
          [key, Array.from({ length: Math.floor(next() * 7) }, () => pick(characters)).join('')] as const,
      );
    // https://www.postgresql.org/docs/17/libpq-connect.html#LIBPQ-CONNSTRING-KEYWORD-VALUE
    const written = pairs.map(([key, value]) => {
      const bare = value !== '' && chance(0.5);
      const text = bare ? value.replace(/^'|[\\\s]/g, '\\$&') : `'${value.replace(/[\\']/g, '\\$&')}'`;
      return `${some(1)}${key}${some(2)}=${some(2)}${text}`;
    });
    const text = `${written.join(' ')}${some(2)}`;
    const told = `seed ${seed}, round ${round}: ${JSON.stringify(text)}`;
    const read = parseConninfo(text);
    expect([...read], told).toEqual(pairs);
    expect([...parseConninfo(formatConninfo(read))], told).toEqual(pairs);
  }
});
