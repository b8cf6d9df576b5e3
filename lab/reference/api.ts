import ts from 'typescript';
import { inCheckout } from '../checkout.js';

/*
 * Renders the exports of the package with their TSDoc. Declarations are printed as they are written: TypeDoc expands every
 * type that is inferred from a schema, which repeats the file reference in each signature.
 */

const entryPoints = {
  rollgate: 'client/index.ts',
  'rollgate/worker': 'worker/index.ts',
  'rollgate/workflow': 'client/workflow.ts',
};

/** The sections of `docs/reference/api.md`, one for each entry point. */
export function apiSections(): string {
  const files = Object.values(entryPoints).map((path) => inCheckout(path));
  const program = ts.createProgram(files, { module: ts.ModuleKind.NodeNext, noLib: true, types: [] });
  const checker = program.getTypeChecker();
  return Object.entries(entryPoints)
    .flatMap(([name, path]) => {
      const file = program.getSourceFile(inCheckout(path));
      const module = file && checker.getSymbolAtLocation(file);
      if (!module) throw new Error(`could not read the exports of ${path}`);
      const exports = checker
        .getExportsOfModule(module)
        .filter(({ declarations = [] }) => !declarations.some((node) => ts.getJSDocDeprecatedTag(node)))
        .flatMap((symbol) => {
          const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
          return (target.declarations ?? []).slice(0, 1).map((node) => ({ name: symbol.name, node }));
        });
      return [
        `## Package \`${name}\``,
        exports.map((entry) => `[${entry.name}](#${entry.name.toLowerCase()})`).join(' · '),
        ...exports.flatMap((entry) => describeExport(entry.name, entry.node, checker)),
      ];
    })
    .join('\n\n');
}

function describeExport(name: string, node: ts.Declaration, checker: ts.TypeChecker): string[] {
  if (!ts.isInterfaceDeclaration(node) && !ts.isClassDeclaration(node)) {
    return [`### ${name}`, ...signatureOf(name, node).map(codeBlock), ...docOf(node)];
  }
  // Base interfaces are often not exported, so list their members here.
  const bases = (node.heritageClauses ?? [])
    .flatMap(({ types }) => types)
    .map((type) => ({
      type,
      declaration: checker.getTypeAtLocation(type).getSymbol()?.declarations?.find(ts.isInterfaceDeclaration),
    }));
  const members: readonly ts.NamedDeclaration[] = [
    ...bases.flatMap(({ declaration }) => declaration?.members ?? []),
    ...node.members,
  ];
  const fields = members
    .flatMap((member) =>
      ts.isConstructorDeclaration(member) ? member.parameters.filter((p) => p.modifiers) : [member],
    )
    .filter((member) => !ts.isFunctionLike(member));
  return [
    `### ${name}`,
    ...docOf(node),
    ...bases.filter(({ declaration }) => !declaration).map(({ type }) => `Extends \`${inline(type)}\`.`),
    fields
      .map((field) => [`- \`${inline(field)}\``, ...docOf(field)].join(' — ').replaceAll('\n', ' '))
      .join('\n'),
    ...members
      .filter((member) => ts.isMethodSignature(member) || ts.isMethodDeclaration(member))
      .flatMap((method) => [
        `#### ${name}.${method.name.getText()}`,
        codeBlock(callSignature(`${method.name.getText()}${method.questionToken ? '?' : ''}`, method)),
        ...docOf(method),
      ]),
  ];
}

function signatureOf(name: string, node: ts.Declaration): string[] {
  // An alias that is exported under another name can appear to refer to itself, so omit its definition.
  if (ts.isTypeAliasDeclaration(node))
    return node.name.text === name ? [`type ${name} = ${inline(node.type)}`] : [];
  const value = ts.isVariableDeclaration(node) ? node.initializer : node;
  return ts.isFunctionLike(value) ? [`function ${callSignature(name, value)}`] : [];
}

function callSignature(name: string, { parameters, type }: ts.SignatureDeclaration): string {
  const list = parameters.map((p) => {
    const optional = (p.questionToken ?? p.initializer) ? '?' : '';
    return `${ts.isIdentifier(p.name) ? p.name.text : 'options'}${optional}${p.type ? `: ${inline(p.type)}` : ''}`;
  });
  return `${name}(${list.join(', ')})${type ? `: ${inline(type)}` : ''}`;
}

const printer = ts.createPrinter({ removeComments: true });

const inline = (node: ts.Node): string =>
  printer
    .printNode(ts.EmitHint.Unspecified, node, node.getSourceFile())
    .replace(/^override readonly |\breadonly (?=\w+\??:)|;$|;(?=\s*\})/g, '')
    .replace(/\bToldRunState\b/g, 'RunState') // The name under which the package exports this type.
    .replace(/\s+/g, ' ');

const codeBlock = (code: string): string => `\`\`\`ts\n${code}\n\`\`\``;

/** The paragraphs of a TSDoc comment: its summary, then one for each tag. */
function docOf(node: ts.Node): string[] {
  const comment = ts.getJSDocCommentsAndTags(node).find(ts.isJSDoc);
  if (!comment) return [];
  return comment
    .getText()
    .replace(/^\/\*\*|\*\/$/g, '')
    .replace(/^ *\* ?/gm, '')
    .replace(/\{@link ([^}]+)\}/g, '`$1`')
    .split(/\s(?=@(?:param|returns|throws|example|deprecated|defaultValue|see)\b)/)
    .map((part) =>
      part
        .trim()
        .replace(/^@param ([\w.]+)(?: -)?/, '**`$1`:**')
        .replace(/^@(\w)(\w+)/, (_, first: string, rest: string) => `**${first.toUpperCase()}${rest}:**`),
    )
    .filter((part) => part !== '');
}
