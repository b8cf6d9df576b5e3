/* Decides whether a difference between the two versions is repeatable. The old version is the control. */
import { counted } from '../../../../core/format.js';
import { uncertainResult } from '../../../../core/kinds/rehearsal/results.js';
import type { Finding } from '../../../../core/ports/findings.js';
import {
  connectionLost,
  type Outcome,
  previewRows,
  type Request,
  type Session,
  timedOut,
} from './session.js';
import { tokenize, withTotalOrder } from './sql-text.js';
import type { Trait } from './traits.js';

export type Pair<T> = readonly [before: T, after: T];

export interface Trial {
  readonly sessions: Pair<Session>;
  readonly request: Request;
  readonly action: 'describe' | 'execute';
  readonly traits: ReadonlySet<Trait>;
}

/** Without a `kind`, the difference is only an observation. Only `message` may contain query text or data. */
export interface Difference {
  readonly kind?: Finding['kind'];
  readonly summary: string;
  readonly fix?: string;
  readonly message?: string;
}

export const runBoth = ({ sessions, request, action }: Trial): Promise<Pair<Outcome>> =>
  Promise.all([sessions[0].run(request, action), sessions[1].run(request, action)]);

/** In turns, the servers do not compete, and a value that follows the clock cannot be stable on each and still differ. */
const runInTurn = async ({ sessions, request, action }: Trial): Promise<Pair<Outcome>> => [
  await sessions[0].run(request, action),
  await sessions[1].run(request, action),
];

const errorFixes: Partial<Record<string, readonly [string, string]>> = {
  '42601': [
    'a syntax error',
    'Rewrite the statement: it uses a removed operator or syntax, uses a name that is now reserved, or lacks a space after a number or parameter.',
  ],
  '42703': ['an undefined column', 'Replace the column in the statement or in the function that it calls.'],
  '42883': ['an undefined function or operator', 'Use its replacement, or add an explicit cast.'],
  '42725': ['an ambiguous function or operator', 'Add a schema name or an explicit cast.'],
  '42P01': ['an undefined table', 'Replace the table or view, or check the search_path of the role.'],
  '42704': ['an undefined setting or type', 'Remove the reference, or use its replacement.'],
  '0A000': [
    'an unsupported feature',
    'Change the expression that the error names, as the release notes describe.',
  ],
  '23001': [
    'another error code for a RESTRICT foreign key',
    'Make applications that handle SQLSTATE 23503 also handle 23001.',
  ],
  '42501': ['a missing privilege', 'Grant the privilege on the new version.'],
  [connectionLost]: [
    'a lost connection',
    'Check the server log for a crash, and update the extensions that the statement uses.',
  ],
};

/**
 * If both versions fail, the difference matters only if the new one cannot even analyze the code, or if it reports a
 * constraint violation differently, because applications handle those by their code.
 */
const isRelevantChange = (before: string, after: string): boolean =>
  after.startsWith('42') ? !/^(42|0A)/.test(before) : before.startsWith('23') && after.startsWith('23');

export async function newError(
  trial: Trial,
  [before, { error }]: Pair<Outcome>,
): Promise<Difference | undefined> {
  if (!error || error.code === timedOut || error.code === before.error?.code) return undefined;
  if (before.error && !isRelevantChange(before.error.code, error.code)) return undefined;
  const rounds = trial.traits.has('varies') && !/^(42|08)/.test(error.code) ? 10 : 1;
  for (let round = 0; round < rounds; round++) {
    const again = await runInTurn(trial);
    if (again[0].error?.code !== before.error?.code || again[1].error?.code !== error.code) return undefined;
  }
  const [cause, fix] = errorFixes[error.code] ?? [
    'an error',
    'Change the statement or the function that it calls, as the release notes describe.',
  ];
  return {
    kind: 'new-error',
    summary: `fails with ${cause} (SQLSTATE ${error.code})`,
    fix,
    message: error.message,
  };
}

/** The OIDs of user-defined types can differ between two copies. */
const typeName = async (session: Session, oid: number): Promise<string> =>
  (await session.query('SELECT format_type($1, NULL)', [String(oid)]))[0]?.[0] ?? '';

export async function changedColumns(
  { sessions, traits }: Trial,
  [before, after]: Pair<Outcome>,
): Promise<Difference | undefined> {
  if (!before.parameterTypes || !after.parameterTypes) return undefined;
  if (before.columns.length !== after.columns.length || traits.has('varies')) {
    const missing = before.columns.filter(
      ({ name, tableID }) => tableID !== 0 && !after.columns.some((column) => column.name === name),
    );
    const message = missing.map(({ name }) => name).join(', ');
    if (missing.length > 0)
      return {
        kind: 'changed-type',
        summary: `no longer returns ${counted(missing.length, 'column')}`,
        fix: 'Name the columns that the application needs, and replace the removed ones.',
        message,
      };
    if (before.columns.length !== after.columns.length)
      return { summary: 'returns a different number of columns' };
  }
  for (const [i, old] of before.columns.entries()) {
    const next = after.columns[i] ?? old;
    const message = `column ${i + 1} is ${old.name}`;
    if (old.tableID !== 0 && next.tableID === 0)
      return {
        kind: 'changed-result',
        summary: `no longer reads column ${i + 1} from its table`,
        fix: 'Quote or qualify the column name, which is now a keyword.',
        message,
      };
    if (old.dataTypeID === next.dataTypeID) continue;
    const [from, to] = await Promise.all([
      typeName(sessions[0], old.dataTypeID),
      typeName(sessions[1], next.dataTypeID),
    ]);
    // Every driver returns these as strings, and no application reads `void`.
    const isHarmless =
      from === 'void' || [from, to].every((name) => /^(name|text|character varying)$/.test(name));
    if (from !== to && !isHarmless)
      return {
        kind: 'changed-type',
        summary: `returns ${to} instead of ${from} in column ${i + 1}`,
        fix: `Cast the column to ${from}, or check how the application's driver returns ${to}.`,
        message,
      };
  }
  const renamed = before.columns.findIndex(
    ({ name }, i) => name !== '?column?' && name !== after.columns[i]?.name,
  );
  if (renamed < 0) return undefined;
  return {
    kind: 'changed-type',
    summary: `returns column ${renamed + 1} under another name`,
    fix: 'If the application reads the column by name, add an alias with AS.',
    message: `${before.columns[renamed]?.name ?? ''} becomes ${after.columns[renamed]?.name ?? ''}`,
  };
}

/** `json`, `xml`, `json[]` and `point` have no ordering. */
const unsortable = [114, 142, 199, 600];

export async function changedResult(
  trial: Trial,
  [before, after]: Pair<Outcome>,
): Promise<Difference | undefined> {
  const { request, traits } = trial;
  if (traits.has('varies') || before.digest.equals(after.digest, 'sequence')) return undefined;
  const outer = tokenize(request.sql)
    .flatMap(({ type, depth, text }) => (type === 'word' && depth === 0 ? text : []))
    .join(' ');
  const content = traits.has('collects') ? 'characters' : 'set';
  const aspect = content === 'set' && / order by/.test(outer) ? 'sequence' : content;
  if (before.digest.equals(after.digest, aspect)) return undefined;

  // A different plan can legitimately return other rows, or order them differently, unless the order is total.
  const hasSameRows = before.digest.equals(after.digest, content);
  const hasTies =
    hasSameRows ||
    (before.digest.rows === after.digest.rows && / (limit|offset|fetch|distinct on)\b/.test(outer));
  const columns = before.columns.flatMap(({ dataTypeID }, i) =>
    unsortable.includes(dataTypeID) ? [] : i + 1,
  );
  const ordered = hasTies
    ? { ...trial, request: { ...request, sql: withTotalOrder(request.sql, columns) } }
    : trial;
  const uncertain = { summary: uncertainResult };
  const first = await runInTurn(ordered);
  if (first.some(({ error }) => error)) return uncertain;
  if (first[0].digest.equals(first[1].digest, aspect)) return undefined;
  const repeats = [await runInTurn(ordered), await runInTurn(ordered)];
  const isStable = (part: typeof content | number): boolean =>
    repeats.every(
      ([old, next]) => old.digest.equals(first[0].digest, part) && next.digest.equals(first[1].digest, part),
    );
  // A column such as now() must not hide a change in another.
  const hasChanged = (_: unknown, i: number): boolean =>
    isStable(i) && !first[0].digest.equals(first[1].digest, i);
  if (!isStable(content) && (content !== 'set' || !before.columns.some(hasChanged))) return undefined;
  const message = await firstDifference(ordered);
  if (traits.has('shadowed'))
    return {
      kind: 'changed-result',
      summary: 'returns different values, and calls a function whose name is now built in',
      fix: 'Qualify the calls of your function with its schema, or rename it.',
      message,
    };
  if (traits.has('picks') || (hasTies && columns.length < before.columns.length))
    return { ...uncertain, message };
  if (hasSameRows)
    return {
      kind: 'changed-result',
      summary: 'returns its rows in a different order',
      fix: 'Check the collations of the sort keys, or add a COLLATE clause.',
      message,
    };
  const [from, to] = [first[0].digest.rows, first[1].digest.rows];
  return {
    kind: 'changed-result',
    summary: from === to ? 'returns different values' : `matches ${counted(to, 'row')} instead of ${from}`,
    fix: "Look up the statement's functions and keywords in the release notes. If the plans use different indexes, verify those.",
    message,
  };
}

/** Shows a row that only one version returns, or else the first rows that differ in their position. */
async function firstDifference({ sessions, request }: Trial): Promise<string | undefined> {
  const preview = async (session: Session): Promise<string[]> => {
    const { rows, columns } = await session.run(request, 'preview');
    return rows.map((row) =>
      row.map((value, i) => `${columns[i]?.name ?? ''} = ${value ?? 'NULL'}`).join(', '),
    );
  };
  const [before, after] = [await preview(sessions[0]), await preview(sessions[1])];
  const onlyIn = (rows: readonly string[], others: readonly string[]) =>
    rows.find((row) => !others.includes(row));
  const at = before.findIndex((row, i) => row !== after[i]);
  const missing = [onlyIn(before, after), onlyIn(after, before)];
  const isComplete = Math.max(before.length, after.length) < previewRows;
  const [old, next] = isComplete && missing.some(Boolean) ? missing : [before[at], after[at]];
  return (
    (old ?? next) &&
    `Old version: ${old?.slice(0, 900) ?? 'no such row'}\nNew version: ${next?.slice(0, 900) ?? 'no such row'}`
  );
}

const slower = { factor: 3, marginMs: 1 };

/** Other load can only lengthen a duration, so this compares the shortest ones of several executions. */
export async function slowdown(trial: Trial, outcomes: Pair<Outcome>): Promise<Difference | undefined> {
  let [before, after] = [outcomes[0].ms, outcomes[1].ms];
  const net = (ms: number, side: 0 | 1): number => Math.max(0.05, ms - trial.sessions[side].latencyMs);
  const isSlower = (): boolean => net(after, 1) > slower.factor * net(before, 0) + slower.marginMs;
  const measure = async (run: typeof runBoth): Promise<void> => {
    const [old, next] = await run(trial);
    if (!old.error) before = Math.min(before, old.ms);
    after = Math.min(after, next.ms);
  };
  // A cold cache on the old version can hide a slowdown.
  if (net(after, 1) > 2 * slower.marginMs && !isSlower()) await measure(runBoth);
  const started = performance.now();
  for (let round = 0; isSlower(); round++) {
    const elapsedMs = performance.now() - started;
    if ((round >= 7 && elapsedMs > 1000) || (round >= 2 && elapsedMs > 20_000)) {
      const format = (ms: number): string => `${Number(ms.toPrecision(3))} ms`;
      return {
        kind: 'slowdown',
        summary: `takes ${outcomes[1].error ? 'more than ' : ''}${format(net(after, 1))} instead of ${format(net(before, 0))}`,
        fix: 'Compare the two plans. Run ANALYZE, add statistics or an index, or rewrite the statement.',
      };
    }
    await measure(runInTurn);
  }
  return undefined;
}
