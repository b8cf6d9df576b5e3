import { RollgateError } from '../../core/errors.js';

type SpecProblemCode = 'SPEC_INVALID' | 'SPEC_UNREADABLE';

/** One problem in a configuration file, with its location. Values that could be secrets are omitted. */
export interface SpecProblem {
  /** The path of the file. */
  readonly file: string;
  /** The line number, starting at 1, or 0 if the file could not be read. */
  readonly line: number;
  /** The column number, starting at 1, or 0 if the file could not be read. */
  readonly column: number;
  /**
   * The path of the key, such as `spec.nodes[1].address`. The path is empty if the problem is not tied to a
   * key.
   */
  readonly path: string;
  /** Distinguishes an invalid file from an unreadable file. */
  readonly code: SpecProblemCode;
  /** A description of the problem. */
  readonly message: string;
  /** How to fix the problem. */
  readonly remedy: string;
}

/**
 * Reports invalid or unreadable configuration files. The
 * `problems` property lists each problem with its location. The `code` is
 * `SPEC_UNREADABLE` if all problems are read errors, and `SPEC_INVALID` otherwise.
 */
export class SpecError extends RollgateError {
  constructor(readonly problems: readonly SpecProblem[]) {
    const codes = new Set(problems.map((p) => p.code));
    const first = problems[0];
    super(
      codes.size === 1 && first ? first.code : 'SPEC_INVALID',
      problems.map(describeProblem).join('\n'),
      problems.length === 1 && first
        ? first.remedy
        : problems.map((p) => `${formatLocation(p)}: ${p.remedy}`).join('\n'),
    );
  }
}

export function describeProblem(problem: SpecProblem): string {
  return `${formatLocation(problem)}${problem.path === '' ? '' : ` ${problem.path}`}: ${problem.message}`;
}

function formatLocation({ file, line, column }: SpecProblem): string {
  return line === 0 ? file : `${file}:${line}:${column}`;
}
