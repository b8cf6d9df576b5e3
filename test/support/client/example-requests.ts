import { readdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { parseAllDocuments } from 'yaml';
import type { Workflows } from '../../../client/workflow.js';
import { publicWorkflows } from '../../../core/api/workflow-types.js';
import { inCheckout } from '../../../lab/checkout.js';
import { random } from '../../../lab/random.js';
import { noPlugins } from '../../../adapters/registry/plugins.js';
import { toSource } from '../../../activities/launch/read-request.js';
import { parseSpecs } from '../../../adapters/spec/index.js';

interface Document {
  readonly apiVersion?: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels?: object };
  readonly spec: Readonly<Record<string, unknown>>;
}

const documents = readdirSync(inCheckout('docs/examples'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.yaml'))
  .sort()
  .flatMap((file) =>
    parseAllDocuments(readFileSync(inCheckout('docs/examples', file), 'utf8')).map((yaml) => ({
      file,
      text: yaml.toString(),
      document: yaml.toJS() as Document,
    })),
  )
  .filter(({ document }) => document.apiVersion === 'rollgate/v1');

const inFiles = (...files: string[]): Document[] =>
  documents.filter(({ file }) => files.includes(file)).map(({ document }) => document);

/** Creates a cluster that an example names but does not define. Its nodes get addresses of their own. */
function copyOf(file: string, name: string, spec: object = {}, labels?: object): Document[] {
  return inFiles(file).map((cluster) => {
    const nodes = (cluster.spec['nodes'] as object[]).map((node, i) => ({
      ...node,
      address: `${name}-${i}.example:5432`,
    }));
    return {
      ...cluster,
      metadata: { name, ...(labels && { labels }) },
      spec: { ...cluster.spec, nodes, ...spec },
    };
  });
}

function clustersFor(file: string): Document[] {
  const own = inFiles(file).filter(({ kind }) => kind === 'Cluster');
  if (own.length > 0) return own;
  if (file === 'version-switch.yaml')
    return copyOf('nats/cluster.yaml', 'ledger', {
      artifacts: { '2.0.0': { path: '/opt/2' }, '3.0.0': { path: '/opt/3' } },
    });
  if (dirname(file) !== 'train')
    return inFiles(`${dirname(file)}/cluster.yaml`, `${dirname(file)}/destination.yaml`);
  return ['staging', 'orders', 'billing', 'users', 'search'].flatMap((name, i) =>
    copyOf(
      'postgres/cluster.yaml',
      name,
      {},
      { team: 'payments', env: i === 0 ? 'staging' : 'production', tier: String(i), product: name },
    ),
  );
}

/** Every operation in docs/examples, with its workflow type and the documents that it refers to. */
export const exampleRequests = documents
  .filter(({ document }) => document.kind !== 'Cluster')
  .map(({ file, text, document }) => {
    const kind = document.spec['method'] === 'pg-upgrade' ? 'InPlaceUpgrade' : document.kind;
    const type = kind.replace(/^./, (first) => first.toLowerCase()) as keyof Workflows;
    const clusters = clustersFor(file);
    const stages = ((document.spec['stages'] ?? []) as string[]).flatMap(
      (name) => documents.findLast((other) => other.document.metadata.name === name)?.document ?? [],
    );
    const inventory = [...parseSpecs(clusters.map((cluster) => toSource(cluster, file))).clusters.values()];
    return {
      file,
      text,
      document,
      type,
      operation: publicWorkflows[type],
      clusters,
      stages,
      context: { plugins: noPlugins, inventory },
    };
  });

const junk = [undefined, null, true, -1, 17.1, '', 'x: [', [], [null], [[]], {}, { kind: 1, spec: null }];

/** Replaces one value at a random depth with junk, or removes it. */
export function damage(input: unknown, seed: number): unknown {
  const next = random(seed);
  const pick = <T>(items: readonly T[]) => items[Math.floor(next() * items.length)];
  const visit = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null || next() < 0.15) return pick(junk);
    const key = pick(Object.keys(value)) ?? '0';
    return Object.assign(structuredClone(value), { [key]: visit((value as Record<string, unknown>)[key]) });
  };
  return JSON.parse(JSON.stringify(visit(input) ?? null));
}
