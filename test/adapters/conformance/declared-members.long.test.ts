import { expect, it, onTestFinished } from 'vitest';
import { CheckFailure } from '../../../worker/conformance/check.js';
import { createHarness } from '../../../worker/conformance/harness.js';
import { members } from '../../../worker/conformance/members.js';
import { createShelfCluster, optionalFeatures } from '../../../lab/shelf/cluster.js';
import { createHosts } from '../../../adapters/registry/hosts.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { createProgramSystem } from '../../../adapters/systems/program/system.js';
import { adapterWith } from '../../support/adapter-with.js';

async function check(lacks: readonly (typeof optionalFeatures)[number][], fault = '', recoveryMs = 60_000) {
  const sample = await createShelfCluster({ lacks });
  onTestFinished(() => sample.destroy());
  const host = createHosts();
  const options = {
    cluster: await adapterWith(sample, fault),
    host,
    system: createProgramSystem({ host, secrets: createSecretResolver() }),
    timeouts: { requestMs: 10_000, recoveryMs, pollMs: 200 },
    announce: () => undefined,
  };
  return members.run(
    createHarness(options, { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' }),
  );
}

it.each([{ lacks: optionalFeatures }, { lacks: ['live-membership'] as const }])(
  'R-OWN-2: the membership check passes without $lacks',
  async ({ lacks }) => expect(await check(lacks)).toMatchObject({ kind: 'holds' }),
);

it('R-OWN-2: the membership check fails if "fill" copies nothing', async () => {
  const fault = `[ "$verb" != fill ] || { echo {}; exit; }`;
  await expect(check(['learners'], fault, 10_000)).rejects.toThrow(CheckFailure);
});
