import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { jsonSchema } from '../../../adapters/spec/index.js';
import { inCheckout } from '../../../lab/checkout.js';

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly oneOf?: readonly Schema[];
  readonly anyOf?: readonly Schema[];
  readonly const?: string;
  readonly enum?: readonly string[];
  readonly deprecated?: boolean;
}

/** A key's full path, and the values of the `kind` and `system` keys above it, by their paths. */
interface Key {
  readonly path: string;
  readonly variants: Readonly<Record<string, string | undefined>>;
}

const alternatives = (schema: Schema): readonly Schema[] => schema.oneOf ?? schema.anyOf ?? [];

function currentValue(schema: Schema | undefined): string | undefined {
  if (!schema) return undefined;
  return schema.const ?? schema.enum?.[0] ?? currentValue(alternatives(schema).find((s) => !s.deprecated));
}

/** Lists the non-deprecated keys below `parent` that have no nested keys of their own. */
function leafKeys(schema: Schema, parent: Key): Key[] {
  if (schema.deprecated) return [];
  const { properties = {}, items, additionalProperties } = schema;
  const prefix = parent.path === '' ? '' : `${parent.path}.`;
  const variants = {
    ...parent.variants,
    [`${prefix}kind`]: currentValue(properties['kind']),
    [`${prefix}system`]: currentValue(properties['system']),
    [`${prefix}method`]: currentValue(properties['method']),
  };
  // `routing` is one entry or a list of entries, and both forms have the same keys.
  const itemPath = parent.path === 'spec.routing' ? parent.path : `${parent.path}[]`;
  return [
    ...alternatives(schema).flatMap((alternative) => leafKeys(alternative, parent)),
    ...(items ? leafKeys(items, { path: itemPath, variants }) : []),
    ...(typeof additionalProperties === 'object'
      ? leafKeys(additionalProperties, { path: `${prefix}*`, variants })
      : []),
    ...Object.entries(properties).flatMap(([name, child]) => {
      const key = { path: prefix + name, variants };
      const nested = leafKeys(child, key);
      return nested.length > 0 || child.deprecated ? nested : [key];
    }),
  ];
}

const variantHeadings: Readonly<Record<string, string>> = {
  postgres: 'PostgreSQL settings',
  etcd: 'etcd settings',
  valkey: 'Valkey and Redis settings',
  redis: 'Valkey and Redis settings',
  vault: 'Vault settings',
  program: 'Custom service settings',
  installed: 'Installed hosts',
  local: 'Local hosts',
  kubernetes: 'Kubernetes pods',
  none: 'Routing',
  'pg-upgrade': 'In-place MajorUpgrade',
  pgbouncer: 'PgBouncer',
  haproxy: 'HAProxy',
  command: 'Custom routing commands',
};

/** Returns the heading of the section that must document a key, and the key's path as written there. */
function expectedLocation({ path, variants }: Key): [heading: string, path: string] {
  const under = (discriminator: string, base = 'spec.'): [string, string] => {
    const variant = variants[discriminator] ?? 'unknown';
    return [variantHeadings[variant] ?? variant, path.slice(base.length)];
  };
  if (path.startsWith('spec.settings.')) return under('spec.system');
  if (path.startsWith('spec.routing.')) return under('spec.routing.kind');
  if (path.startsWith('spec.nodes[].host.')) return under('spec.nodes[].host.kind', 'spec.nodes[].');
  if (variants['spec.method'] === 'pg-upgrade') return under('spec.method');
  return path.startsWith('spec.') ? under('kind') : ['Document structure', path];
}

interface Row {
  readonly heading: string;
  readonly path: string;
  /** The heading that a "See [heading](#anchor)" cell refers to. */
  readonly see: string | undefined;
}

function tableRows(page: string): Row[] {
  return page.split(/^#{2,} /m).flatMap((section) => {
    const [heading = '', ...lines] = section.split('\n');
    return lines.flatMap((line) => {
      const firstCell = /^\|([^|]+)\|/.exec(line)?.[1] ?? '';
      const see = /\| See \[([^\]]+)\]\(#/.exec(line)?.[1];
      const paths = [...firstCell.matchAll(/`([^`]+)`/g)];
      return paths.map(([, path = '']) => ({ heading, path: path.replace(/<\w+>/, '*'), see }));
    });
  });
}

/**
 * A row can refer to a shared section, where paths start at the row's last segment. For example, the row
 * `upgrade.timeouts` documents `upgrade.timeouts.gate` if the section that it refers to lists `timeouts.gate`.
 */
function isDocumented(rows: readonly Row[], heading: string, path: string): boolean {
  return rows.some((row) => {
    if (row.heading !== heading) return false;
    if (row.see === undefined) return row.path === path;
    const covers = path === row.path || ['.', '[]'].some((next) => path.startsWith(row.path + next));
    return covers && isDocumented(rows, row.see, path.slice(row.path.lastIndexOf('.') + 1));
  });
}

function undocumentedKeys(page: string): string[] {
  const rows = tableRows(page);
  const missing = leafKeys(jsonSchema() as Schema, { path: '', variants: {} })
    .map(expectedLocation)
    .filter(([heading, path]) => !isDocumented(rows, heading, path));
  return [...new Set(missing.map((location) => location.join(': ')))];
}

describe('docs/reference/files.md', () => {
  const page = readFileSync(inCheckout('docs/reference/files.md'), 'utf8');

  it('documents every key of the JSON Schema by its full path, in the right section', () => {
    expect(undocumentedKeys(page)).toEqual([]);
  });

  it.each([
    ['copy.from', 'MajorUpgrade: copy.from'],
    ['settings.user', 'PostgreSQL settings: settings.user'],
    ['host.dataDir', 'Installed hosts: host.dataDir'],
    ['routing.writes', 'PgBouncer: routing.writes'],
    ['artifacts.<version>.path', 'Cluster: artifacts.*.path'],
    ['machine.config', 'HAProxy: routing.machine.config'],
    ['timeouts.gate', 'ReleaseTrain: upgrade.timeouts.gate'],
  ])('fails the check without the first row for %s', (path, missing) => {
    expect(undocumentedKeys(page.replace(`\n| \`${path}\``, '\n| '))).toContain(missing);
  });
});
