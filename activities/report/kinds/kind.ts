import type { RunState, NodeProgress } from '../../../core/index.js';
import type { Span } from '../format.js';
import type { Summary } from '../summary-schema.js';
import type { Content } from '../blocks.js';

/** What one kind of run adds to the report that every run gets. */
export interface KindReport<S extends RunState> {
  /** Returns the kind's fields of `summary.json`, which its `schema.ts` declares. */
  fields?(state: S, asOf: string): Partial<Summary>;
  /** Returns times that only this kind records. The latest time of a run becomes `asOf`. */
  times?(state: S): (string | undefined)[];
  /** Overrides the last observed role of a node. */
  roleAfter?(state: S, node: NodeProgress): string | undefined;
  present(summary: Summary): Presentation;
  /** Returns the contents of additional artifacts by file name. */
  files?(state: S): Readonly<Record<string, string>> | undefined;
}

export interface Presentation {
  /** Replaces the version change in the heading. */
  readonly goal?: string;
  /** Completes "back to …" for a pipeline stage that was rolled back. */
  readonly rollbackTarget?: string;
  /** Replaces the table of nodes. */
  readonly nodes?: Content;
  readonly sections?: Content;
  readonly tiles?: Content;
  readonly milestones?: readonly Milestone[];
  /** Replaces the node lanes of the timeline. The groups of such a run are not shown as shards. */
  readonly lanes?: readonly Lane[];
  /** The planned steps that are done although the run has no record of them. */
  readonly impliedSteps?: readonly string[];
  readonly lossExplanation?: string;
  /** An entry for "How to interpret this report". */
  readonly caveat?: string;
}

export interface Milestone {
  /** A milestone that has not been reached has no time. */
  readonly at: string | undefined;
  readonly mark: MilestoneMark;
  readonly name: string;
  readonly title: string;
}

export interface MilestoneMark {
  /** A class from `html/styles/charts.css`. */
  readonly style: string;
  /** An SVG path around the origin. */
  readonly shape: string;
  readonly legend: string;
  /** Draws a vertical line across all lanes. */
  readonly isClusterWide?: boolean;
}

export interface Lane {
  readonly name: string;
  readonly note: string;
  readonly spans: readonly (StatusSpan & { readonly legend: string })[];
  /** Whether the chart of the write rate takes its colors from these spans. */
  readonly colorsWrites?: boolean;
}

export interface StatusSpan extends Span {
  readonly label: string;
  /** A class from `html/styles/status.css`. */
  readonly color: string;
  /** Replaces the label in the tooltip. */
  readonly title?: string;
}
