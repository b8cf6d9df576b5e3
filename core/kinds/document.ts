import type { ZodObject, ZodType } from 'zod';
import type { ClusterSpec, RunSettings } from '../spec.js';
import { didYouMean } from '../suggest.js';

/** A problem in a parsed document. The path is relative to `spec`. */
export interface Mistake {
  readonly path: readonly PropertyKey[];
  /** Points to the last key of the path instead of its value. */
  readonly onKey?: boolean;
  readonly message: string;
  readonly remedy: string;
}

export type NodeReference = Pick<Mistake, 'path' | 'onKey'> & { readonly id: string };

export const nodeReferences = (keys: Readonly<Record<string, string | readonly string[]>>): NodeReference[] =>
  Object.entries(keys).flatMap(([key, ids]): NodeReference[] =>
    typeof ids === 'string' ? [{ path: [key], id: ids }] : ids.map((id, i) => ({ path: [key, i], id })),
  );

export function unknownNodes(references: readonly NodeReference[], cluster: ClusterSpec): Mistake[] {
  const nodes = cluster.nodes.map((n) => n.id);
  return references
    .filter(({ id }) => !nodes.includes(id))
    .map(({ id, ...location }) => ({
      ...location,
      message: `cluster "${cluster.name}" has no node named "${id}" (nodes: ${nodes.join(', ')})`,
      remedy:
        didYouMean(id, nodes) ??
        `Specify an existing node, or add "${id}" to spec.nodes in the cluster file.`,
    }));
}

/** Describes the document that requests one kind of run. */
export interface RunDocument<D> {
  readonly schema: ZodObject & ZodType<D>;
  readonly description: string;
  /** The member of `Specs` that holds the parsed documents. */
  readonly collection: string;
  /** The path of an example, relative to `docs/examples`. */
  readonly example: string;
  /** Maps each cluster of the run's spec to the key of the document that names it. The default is `cluster`. */
  readonly clusters?: Readonly<Record<string, keyof D & string>>;
  /** The members of the run's spec that are neither a cluster nor the document. */
  readonly defaults?: object;
  /** Advice for input files that have no document of this kind. */
  readonly whenMissing?: string;
  check?(document: D): Iterable<Mistake>;
  /** Checks the document against each cluster that it names. */
  checkAgainst?(document: D, cluster: ClusterSpec): Iterable<Mistake>;
  /** The message continues a sentence that starts with the document's kind and name. */
  whyNotStage?(document: D, isLast: boolean): Pick<Mistake, 'message' | 'remedy'> | undefined;
  readonly train?: {
    /** The kind's key in the ReleaseTrain spec, with the schema of the settings that all runs share. */
    readonly fields: Readonly<Record<string, ZodType>>;
    /** The paths are relative to the settings. */
    check?(settings: D, clusters: readonly ClusterSpec[]): Iterable<Mistake>;
  };
}

export const setByTrain = { name: true, cluster: true, windows: true, freezes: true } as const;

/** Describes the workflow input of a kind of run that has no document in users' files. */
export interface RunRequest<R extends { readonly cluster: string }> {
  readonly schema: ZodType<R>;
  readonly example: string;
  checkAgainst(request: R, cluster: ClusterSpec): Iterable<Mistake>;
  toDocument(request: R): RunSettings;
}
