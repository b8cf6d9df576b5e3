import type { TextlintRuleModule } from '@textlint/types';
import { createLinter, loadTextlintrc } from 'textlint';
import ts from 'typescript';
import { terms } from './terms.js';

/* Configures textlint with the project's term list, for Markdown pages and for messages in source files. */

/** Checks prose and `text` code blocks, which hold help and sample output. Identifiers and inline code are exempt. */
const termRule: TextlintRuleModule = (context) => {
  const check = (node: Parameters<typeof context.report>[0]): void => {
    const text = context.getSource(node).replace(/`[\w-]+`|"\w+"|\b\w+([./#][\w-]+)+/g, blank);
    for (const [avoid, use] of terms) {
      for (const match of text.matchAll(new RegExp(avoid, `${avoid.flags}g`))) {
        const padding = context.locator.at(match.index);
        context.report(node, new context.RuleError(`Replace "${match[0]}" with: ${use}`, { padding }));
      }
    }
  };
  return {
    Str: check,
    CodeBlock(node) {
      if (node.lang === 'text') check(node);
    },
  };
};

const blank = (text: string): string => text.replace(/[^\n]/g, ' ');

/**
 * Blank out everything in a source file except its messages, so that line numbers still apply. A message is a string of
 * at least three words. A `// stored text` comment on the same or the preceding line exempts a string that must not change.
 */
function messagesIn(path: string, source: string): string {
  const file = ts.createSourceFile(path, source, ts.ScriptTarget.Latest);
  const lines = source.split('\n');
  let text = '';
  const visit = (node: ts.Node): void => {
    if (ts.isTemplateLiteralToken(node) || (ts.isStringLiteral(node) && /\w \S+ \S/.test(node.text))) {
      const start = node.getStart(file) + 1;
      const { line } = file.getLineAndCharacterOfPosition(start);
      const isStored = [lines[line - 1], lines[line]].some((sourceLine) =>
        sourceLine?.includes('// stored text'),
      );
      if (!isStored) text += blank(source.slice(text.length, start)) + source.slice(start, node.end - 1);
    }
    node.forEachChild(visit);
  };
  visit(file);
  return text;
}

const descriptor = (await loadTextlintrc()).shallowMerge({ rules: [{ ruleId: 'terms', rule: termRule }] });
const linter = createLinter({ descriptor });

/** Lint a Markdown page, or the messages in a TypeScript file. Returns one line for each problem. */
export async function lintProse(path: string, content: string): Promise<string[]> {
  const { messages } = path.endsWith('.md')
    ? await linter.lintText(content, path)
    : await linter.lintText(messagesIn(path, content).replace(/ +$/gm, ''), `${path}.txt`);
  return messages.map(({ loc, message }) => `${path}:${loc.start.line}: ${message}`);
}
