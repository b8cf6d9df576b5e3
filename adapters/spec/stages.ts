import { documentedKinds, type DocumentedKind } from '../../core/kinds/documents.js';
import { kindNamed, originalKinds } from '../../core/kinds/registry.js';
import { type Specs, type AnyDocument, documentsOf, runDocumentOf, clusterReferences } from './specs.js';
import type { PipelineSpec } from '../../core/pipeline/spec.js';
import type { Mistake } from '../../core/kinds/document.js';
import { didYouMean } from '../../core/suggest.js';
import { kindName } from './former-spellings.js';

const stageKinds = documentedKinds.filter((kind) => kindNamed(kind)?.stage);

/** A name keeps the meaning that it had in released files when further kinds become stages. */
const precedence = [originalKinds, ['ClusterGrowth', 'StorageChange', 'Maintenance'], stageKinds] as const;

/** Returns the documents that a stage name can refer to. */
export function findStage(specs: Specs, name: string): { kind: DocumentedKind; document: AnyDocument }[] {
  const found = stageKinds.flatMap((kind) => {
    const document = documentsOf(specs, runDocumentOf(kind)).get(name);
    return document ? { kind, document } : [];
  });
  const tiers = precedence.map((tier) => found.filter(({ kind }) => tier.some((k) => k === kind)));
  return tiers.find((tier) => tier.length > 0) ?? [];
}

export function* stageMistakes({ cluster: start, stages }: PipelineSpec, specs: Specs): Iterable<Mistake> {
  let cluster = start;
  for (const [i, name] of stages.entries()) {
    const path = ['stages', i];
    const matches = findStage(specs, name);
    const [match] = matches;
    if (!match) {
      const names = stageKinds.flatMap((kind) => [...documentsOf(specs, runDocumentOf(kind)).keys()]);
      yield {
        path,
        message: `the input files do not define an operation named "${name}" that can be a stage (available: ${names.join(', ') || 'none'})`,
        remedy: didYouMean(name, names) ?? 'Also pass the file that defines the stage.',
      };
    } else if (matches.length > 1) {
      yield {
        path,
        message: `stage name "${name}" is ambiguous: it matches a ${matches.map(({ kind }) => kindName(kind)).join(' and a ')}`,
        remedy: 'Give each document a unique name.',
      };
    } else {
      const [kind, entry] = [kindName(match.kind), runDocumentOf(match.kind)];
      const [source = '', target] = clusterReferences(entry, match.document).map(
        (reference) => reference.name,
      );
      const expected = cluster === start ? 'the pipeline applies to' : 'an earlier stage cuts over to';
      if (source !== cluster)
        yield {
          path,
          message: `${kind} "${name}" ${target ? 'has source' : 'applies to'} cluster ${source}, but ${expected} cluster ${cluster}`,
          remedy: `Specify a ${kind} ${target ? 'whose source is' : 'for cluster'} ${cluster}.`,
        };
      const problem = entry.whyNotStage?.(match.document, i === stages.length - 1);
      if (problem) yield { path, ...problem, message: `${kind} "${name}" ${problem.message}` };
      cluster = target ?? cluster;
    }
  }
}
