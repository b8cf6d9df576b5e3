import { describe, expect, it } from 'vitest';
import { isParsedInput } from '../../../core/api/parsed-input.js';
import { publicWorkflows } from '../../../core/api/workflow-types.js';
import { RollgateError } from '../../../core/index.js';
import { noPlugins } from '../../../adapters/registry/plugins.js';
import { resolveRequest } from '../../../activities/launch/resolve.js';
import { workflowSchema } from '../../../adapters/spec/index.js';
import { damage, exampleRequests } from '../../support/client/example-requests.js';
import { rollgate } from '../../support/client/rollgate.js';
import { schemaError } from '../../support/client/workflow-schema.js';

it('has an example of every operation that has a document', () => {
  expect(new Set(['NodeDrain', ...exampleRequests.map(({ operation }) => operation)])).toEqual(
    new Set(Object.values(publicWorkflows)),
  );
});

describe.each(exampleRequests)(
  '$type in $file',
  ({ type, operation, document, text, clusters, stages, context }) => {
    const { name } = document.metadata;
    const others = [...clusters, ...stages];
    const shortForm = { ...document.spec, name, documents: stages };
    const withInventory = [shortForm, [text, ...stages], ...(stages.length === 0 ? [document, text] : [])];
    const selfContained = [
      [document, ...others],
      [text, ...others.map((other) => JSON.stringify(other))].join('\n---\n'),
      { documents: [...others, text], name },
      { ...shortForm, documents: others },
      { cluster: others[0], upgrade: document, documents: others.slice(1) },
    ];

    it('resolves to the same run in every form, and each form matches the JSON Schema', () => {
      const { input: parsed } = resolveRequest(operation, shortForm, context);
      expect(isParsedInput(operation, parsed)).toBe(true);
      for (const input of withInventory)
        expect(resolveRequest(operation, input, context).input).toEqual(parsed);
      for (const input of selfContained)
        expect(resolveRequest(operation, input, { plugins: noPlugins }).input).toEqual(parsed);
      for (const input of [...withInventory, ...selfContained])
        expect(schemaError(type, { input })).toBeUndefined();
      expect(schemaError(type, { input: { ...shortForm, misspelled: 1 } })).toBeDefined();
    });

    it('resolves damaged input to a well-formed run, or rejects it with SPEC_INVALID', () => {
      const forms = [shortForm, [document, ...stages], resolveRequest(operation, shortForm, context).input];
      const outcomeOf = (seed: number): string => {
        try {
          const { input } = resolveRequest(operation, damage(forms[seed % forms.length], seed), context);
          return isParsedInput(operation, input) ? 'valid' : `seed ${seed}: malformed run`;
        } catch (error) {
          return error instanceof RollgateError ? error.code : `seed ${seed}: ${String(error)}`;
        }
      };
      const outcomes = Array.from({ length: 90 }, (_, seed) => outcomeOf(seed));
      expect(new Set(outcomes.filter((outcome) => outcome !== 'valid'))).toEqual(new Set(['SPEC_INVALID']));
    });
  },
);

it('resolves a drain, and rejects an unknown node', () => {
  const [cluster] = exampleRequests.find(({ file }) => file === 'postgres/upgrade.yaml')?.clusters ?? [];
  const input = { cluster, node: 'pg-2', within: '5s' };
  const resolve = (request: object) => resolveRequest('NodeDrain', request, { plugins: noPlugins });
  expect(resolve(input)).toMatchObject({
    workflowId: 'rollgate/orders',
    input: { drain: { node: 'pg-2', timeouts: { drain: 5000 } } },
  });
  expect(schemaError('nodeDrain', { input })).toBeUndefined();
  expect(() => resolve({ ...input, node: 'pg-9' })).toThrow(
    expect.objectContaining({ code: 'SPEC_INVALID' }),
  );
});

it('publishes a schema that rejects misspelled controls and incomplete results', async () => {
  expect(JSON.parse((await rollgate(['schema', 'workflows'])).stdout)).toEqual(workflowSchema());
  expect(schemaError('rollingUpgrade', { signals: { approve: { planhash: 'a' } } })).toBeDefined();
  expect(schemaError('rollingUpgrade', { result: { outcome: 'completed' } })).toBeDefined();
});

it('publishes the fields of signed starts and requests', () => {
  const signed = { by: 'ann', signature: 'text', signedAt: '2026-01-01T00:00:00Z' };
  const input = { cluster: 'orders', to: '17.10', starter: signed };
  expect(schemaError('rollingUpgrade', { input, signals: { approve: signed } })).toBeUndefined();
  const train = { to: '17.10', waves: [{ clusters: 'others' }], starter: signed };
  expect(schemaError('releaseTrain', { input: train })).toBeDefined();
});

it('suggests no value for an unquoted version, because JSON drops its trailing zero', () => {
  expect(() =>
    resolveRequest('RollingUpgrade', { cluster: 'orders', to: 17.1 }, { plugins: noPlugins }),
  ).toThrow(
    expect.objectContaining({
      problems: [expect.objectContaining({ line: 0, remedy: expect.not.stringContaining('17.1') })],
    }),
  );
});
