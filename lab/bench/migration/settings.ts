/** The size of the benchmark. Reduce the values for a quick trial. */
interface BenchSettings {
  /** Rows in the small data set (about 0.2 GB by default). The large data set has ten times as many. */
  readonly rows: number;
  /** The number of full copies, each compared with a baseline copy. */
  readonly rounds: number;
  /** The number of validations under write load. */
  readonly cuts: number;
  /** The number of cutovers, each followed by a rollback. */
  readonly switches: number;
  /** The number of tables in the benchmark `tables`. */
  readonly tables: number;
}

const defaults: BenchSettings = { rows: 1_250_000, rounds: 5, cuts: 20, switches: 10, tables: 10_000 };

/**
 * Reads `ROLLGATE_BENCH_ROWS`, `_ROUNDS`, `_CUTS`, `_SWITCHES` and `_TABLES`.
 * @throws Error if a value is not a positive integer
 */
export function benchSettings(env: Readonly<Record<string, string | undefined>>): BenchSettings {
  const read = (name: keyof BenchSettings): number => {
    const variable = `ROLLGATE_BENCH_${name.toUpperCase()}`;
    const given = env[variable];
    if (given === undefined || given === '') return defaults[name];
    const value = Number(given);
    if (Number.isSafeInteger(value) && value > 0) return value;
    throw new Error(`${variable} is "${given}", but must be a positive integer`);
  };
  return {
    rows: read('rows'),
    rounds: read('rounds'),
    cuts: read('cuts'),
    switches: read('switches'),
    tables: read('tables'),
  };
}
