/**
 * The meaning and fix that `rollgate explain` prints for a code. The texts can contain Markdown code spans.
 */
export interface CodeExplanation {
  readonly means: string;
  readonly help: string;
  /** The name to pass to `--accept`, if the risk can be acknowledged. */
  readonly accept?: string;
  /** The documentation page and heading that give more detail. */
  readonly see?: string;
}

export type Codes = Readonly<Record<string, CodeExplanation>>;
