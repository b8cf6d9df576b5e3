import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import ts from 'typescript';
import { adapterSchema, jsonSchema, loadSpecs } from '../../../adapters/spec/index.js';
import { buildProgram } from '../../../client/cli/program.js';
import { type Kind, kinds } from '../../../core/schemas.js';
import { inCheckout } from '../../checkout.js';
import { writeFixture, writeJson } from './files.js';

const read = (path: string): unknown => JSON.parse(readFileSync(path, 'utf8'));

/** Records the examples, schemas, flags and exports that users can depend on. */
export async function recordInterfaces(directory: string): Promise<void> {
  const at = (...path: string[]): string => join(directory, ...path);
  const filter = (path: string): boolean => !/README\.md$|minimal-host\.mjs$|__pycache__/.test(path);
  cpSync(inCheckout('docs/examples'), at('examples'), { recursive: true, filter });
  cpSync(inCheckout('docs/examples/minimal-host.mjs'), at('plugins/minimal-host.mjs'));
  cpSync(inCheckout('client/adapter-templates/adapter.sh'), at('adapters/adapter.sh'));

  const schemas = Object.keys(kinds).map((kind) => [kind, jsonSchema(kind as Kind)] as const);
  writeJson(at('schema.json.gz'), { ...Object.fromEntries(schemas), adapter: adapterSchema() });

  const parsed = read(at('parsed.json')) as Record<string, { files: string[]; specs: object }>;
  for (const example of Object.values(parsed)) {
    const specs = await loadSpecs(example.files.map((file) => at('examples', file)));
    example.specs = Object.fromEntries(
      Object.entries(specs).flatMap(([key, documents]) =>
        documents instanceof Map && documents.size > 0 ? [[key, Object.fromEntries(documents)]] : [],
      ),
    );
  }
  writeJson(at('parsed.json'), parsed);

  const { stdout, stderr } = process;
  const createClient = (): never => {
    throw new Error('no command should run');
  };
  const { program } = buildProgram({ stdout, stderr, env: {}, signal: AbortSignal.any([]), createClient });
  const options = Object.fromEntries(flagsOf(program, ''));
  writeJson(at('commands.json'), { ...(read(at('commands.json')) as object), options });

  writeFixture(at('exports.mts'), exportsProgram());
}

/** Maps the path of each command to its flags and their permitted values. */
const flagsOf = (command: Command, path: string): [string, object][] => [
  [path, Object.fromEntries(command.options.map(({ flags, argChoices = [] }) => [flags, argChoices]))],
  ...command.commands.flatMap((child) => flagsOf(child, `${path} ${child.name()}`.trim())),
];

/** Returns a module that refers to every type and value that the package exports. */
function exportsProgram(): string {
  const { exports } = read(inCheckout('package.json')) as { exports: Record<string, { types?: string }> };
  const entries = Object.entries(exports).flatMap(([path, { types }]) =>
    types === undefined ? [] : { name: join('rollgate', path), file: inCheckout(types) },
  );
  const files = entries.map(({ file }) => file);
  const program = ts.createProgram(files, { module: ts.ModuleKind.NodeNext, noLib: true, types: [] });
  const checker = program.getTypeChecker();
  const sections = entries.flatMap(({ name, file }) => {
    const source = program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    if (!module) throw new Error(`could not read the exports of ${file}`);
    const namespace = name.replace('/', '_');
    const [types, values] = [[], []] as [string[], string[]];
    for (const symbol of checker.getExportsOfModule(module).sort((a, b) => a.name.localeCompare(b.name))) {
      const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
      const reference = `${namespace}.${symbol.name}`;
      if (target.flags & ts.SymbolFlags.Type) types.push(`  ${reference}${typeArguments(target)},`);
      if (target.flags & ts.SymbolFlags.Value) values.push(`  ${symbol.name}: ${reference},`);
    }
    return [
      `\nimport * as ${namespace} from '${name}';`,
      [`export type Of_${namespace} = [`, ...types, '];'],
      [`requireValues('${name}', {`, ...values, '});'],
    ].flat();
  });
  return `// Every name that this release exported. The tests compile and run this file against the current package.
function requireValues(entry: string, values: object): void {
  for (const [name, value] of Object.entries(values)) {
    if (value === undefined) throw new Error(\`\${entry} has no \${name}\`);
  }
}
${sections.join('\n')}
`;
}

function typeArguments({ declarations = [] }: ts.Symbol): string {
  const required = declarations
    .flatMap((node) => (node as ts.InterfaceDeclaration).typeParameters ?? [])
    .filter((parameter) => !parameter.default);
  return required.length === 0 ? '' : `<${required.map(() => 'never').join(', ')}>`;
}
