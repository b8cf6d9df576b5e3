import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { openRequestAuth } from '../../worker/embedded/auth/index.js';
import { whyWaiting } from '../../worker/embedded/environment.js';
import { readState, unfinishedWorkflows } from '../../worker/embedded/state.js';
import { replayErrors } from '../support/replay.js';
import { workerOptions } from '../support/temporal-worker.js';
import { extract, ofRelease, readJson } from './release.js';

describe.each(['1a2bcf69', 'd07e0bda'] as const)('R-KEEP-2: the embedded service of %s', (release) => {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-stored-'));
  beforeAll(() => extract(ofRelease(release, 'records/embedded/state.tar.gz'), directory));
  afterAll(() => rmSync(directory, { recursive: true }));

  it('has an unfinished run, which resumes only with the same secret', async () => {
    const state = await readState(directory);
    expect(unfinishedWorkflows(state)).toEqual(['rollgate/orders']);
    expect(whyWaiting({ DB_PASSWORD: 'example' }, state.claims)).toBeUndefined();
    expect(whyWaiting({ DB_PASSWORD: 'other' }, state.claims)?.code).toBe('SECRET_UNRESOLVED');
  });

  it('signed a history that replays with its key', async () => {
    const auth = await openRequestAuth(directory);
    const history = readJson(ofRelease(release, 'records/embedded/history.json.gz'));
    const payloadCodecs = auth.payloadCodecs().map((codec): typeof codec => ({
      encode: (payloads) => codec.encode(payloads),
      // A replay has another namespace, so each signature is verified against its stored scope.
      decode: (payloads) => codec.decode(payloads),
    }));
    const workflowBundle = await auth.workflowBundle(workerOptions.workflowBundle.codePath);
    expect(
      await replayErrors([['rollgate/orders', history]], {
        workflowBundle,
        dataConverter: { payloadCodecs },
      }),
    ).toEqual([]);
  });
});
