import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ESLint } from 'eslint';
import { expect, it, onTestFinished } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';

it("the project's ESLint configuration reports two files that import each other", async () => {
  const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'rollgate-cycle-')));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const [name, other] of Object.entries({ a: 'b', b: 'a', c: 'a' })) {
    writeFileSync(
      join(cwd, `${name}.ts`),
      `import { ${other} } from './${other}.js';\nexport const ${name} = () => ${other};\n`,
    );
  }
  const eslint = new ESLint({
    cwd,
    overrideConfigFile: inCheckout('eslint.config.js'),
    overrideConfig: { languageOptions: { parserOptions: { projectService: false } } },
    ruleFilter: ({ ruleId }) => ruleId === 'import-x/no-cycle',
  });
  const results = await eslint.lintFiles(['a.ts', 'b.ts', 'c.ts']);
  expect(results.map(({ messages }) => messages.map(({ ruleId }) => ruleId))).toEqual([
    ['import-x/no-cycle'],
    ['import-x/no-cycle'],
    [],
  ]);
});
