import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { publicWorkflows } from '../../../core/api/workflow-types.js';
import { controlActions } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { runControl, runSummary } from '../../../adapters/spec/workflow-messages.js';

const read = (path: string): string => readFileSync(inCheckout('docs', path), 'utf8');

it('the sections of docs/temporal.md show exactly the tested examples', () => {
  const page = read('temporal.md');
  const blocks = [...page.slice(page.indexOf('\n## ')).matchAll(/```\w+\n([^]*?)```/g)].map(
    ([, code]) => code,
  );
  const examples = readdirSync(inCheckout('docs/examples/temporal')).map((file) =>
    read(`examples/temporal/${file}`),
  );
  expect(blocks.sort()).toEqual(examples.sort());
});

it('the workflow reference names every workflow type, control and field of a run', () => {
  const page = read('reference/workflows.md');
  const names = [
    ...controlActions,
    ...Object.keys({ ...publicWorkflows, ...runControl.shape, ...runSummary.shape }),
  ];
  expect(names.filter((name) => !page.includes(`\`${name}\``))).toEqual([]);
});
