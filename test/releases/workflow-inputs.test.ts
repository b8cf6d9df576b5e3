import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { isParsedInput } from '../../core/api/parsed-input.js';
import { kindsOfRuns } from '../../adapters/temporal/runs.js';
import { schemaError } from '../support/client/workflow-schema.js';
import { fullReleases, ofRelease, readJson } from './release.js';

interface Started {
  readonly workflowType: { readonly name: string };
  readonly input: { readonly payloads: [{ readonly data: string }] };
}

it.each(fullReleases)('accepts the workflow inputs that the client of %s sent', (release) => {
  const files = readdirSync(ofRelease(release, 'histories/ended'));
  const rejected = files.filter((file) => {
    const { events } = readJson(ofRelease(release, 'histories/ended', file)) as {
      events: [{ workflowExecutionStartedEventAttributes: Started }];
    };
    const { workflowType, input } = events[0].workflowExecutionStartedEventAttributes;
    const value: unknown = JSON.parse(Buffer.from(input.payloads[0].data, 'base64').toString());
    if (file.startsWith('launcher-')) return schemaError(workflowType.name, { input: value }) !== undefined;
    return !isParsedInput(kindsOfRuns.get(workflowType.name) ?? 'ReleaseTrain', value);
  });
  expect(files.length).toBeGreaterThan(0);
  expect(rejected).toEqual([]);
});
