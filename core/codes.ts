/*
 * The types of codes and risk names. In this repository, `client/codes/catalog.d.ts` restricts them to the entries
 * of the catalog. That file is not published, so plugins see plain strings and can define their own names.
 */

/** @public Exported so that `catalog.d.ts` can augment it. */
export interface Catalog {
  readonly [kind: string]: string;
}

/** The code of an error or a failed check. Run `rollgate explain CODE` for a description. */
export type Code = Catalog['code'];

/** The name under which an operator acknowledges a risk with `--accept`. */
export type RiskName = Catalog['risk'];
