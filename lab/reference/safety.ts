import { capitalized } from '../../core/format.js';
import {
  type RuleSupport,
  type SafetyDeclaration,
  type SafetyRule,
  safetyRules,
} from '../../core/safety/rules.js';
import { createAdapters } from '../../adapters/registry/adapters.js';
import { createSecretResolver } from '../../adapters/registry/secrets.js';
import { builtInSystems } from '../../adapters/registry/systems.js';
import { allKinds } from '../../core/kinds/registry.js';

function cell(support: RuleSupport): string {
  if ('covers' in support) return capitalized(support.covers);
  return 'declined' in support
    ? `**Not verified:** ${support.declined}`
    : `Not applicable: ${support.notApplicable}`;
}

function table(heading: string, rows: readonly (readonly [string, SafetyDeclaration])[]): string {
  const rules = Object.keys(safetyRules) as SafetyRule[];
  const head = [heading, ...rules.map(capitalized)];
  return [
    head,
    head.map(() => '---'),
    ...rows.map(([name, support]) => [name, ...rules.map((rule) => cell(support[rule]))]),
  ]
    .map((cells) => `| ${cells.join(' | ')} |`)
    .join('\n');
}

/** Renders the support matrix from the declarations of the built-in systems and kinds of run. */
export function safetyTables(): string {
  const secrets = createSecretResolver({});
  const deps = { secrets, host: createAdapters({ secrets }).host };
  const systems = Object.entries(builtInSystems).map(
    ([name, { create }]) => [`\`${name}\``, create(deps).safety.rules] as const,
  );
  const kinds = allKinds.map(({ title, safety }) => [capitalized(title), safety] as const);
  return `# Coverage of the safety rules

A run enforces a [safety rule](../guarantees.md#safety-rules) if both its system and its kind support that rule.

## What each system reports

${table('System', systems)}

## Where each kind of run checks

${table('Kind of run', kinds)}
`;
}
