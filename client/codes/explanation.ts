/** The texts can contain Markdown code spans. */
export interface CodeExplanation {
  readonly means: string;
  readonly help: string;
  /**
   * The risk names that this check can report. Listing a name here adds it to `RiskName`. A name that ends in
   * `/NAME` takes a parameter.
   */
  readonly accept?: string | readonly string[];
  /** The documentation page and heading that give more detail. */
  readonly see?: string;
}

export type Codes = Readonly<Record<string, CodeExplanation>>;

export const risksOf = ({ accept = [] }: CodeExplanation): string[] => [accept].flat();
