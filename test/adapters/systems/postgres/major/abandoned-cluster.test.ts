import { expect, it } from 'vitest';
import { loseNode, sampleContext } from '../../../../../lab/postgres/sample-cluster.js';
import { createSamplePair } from '../../../../../lab/postgres/sample-pair.js';
import { createAccept } from '../../../../../adapters/systems/postgres/major/finalize.js';
import { openSurvivor } from '../../../../../adapters/systems/postgres/major/cutover/open-survivor.js';
import { createSessions } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';

it('R-MIG-2: does not abandon a cluster without a primary while one of its replicas responds', async () => {
  const sessions = createSessions(createSecretResolver());
  const { pair, destination, destroy } = await createSamplePair({ destinationNodes: 2 });
  const refused = {
    code: 'SYSTEM_REFUSED',
    message: expect.stringContaining(': new-2') as string,
  };
  const reversed = { source: pair.destination, destination: pair.source };
  try {
    await loseNode(destination, 'new-1');
    await expect(openSurvivor(sessions, pair, sampleContext)).rejects.toMatchObject(refused);
    const accept = createAccept(sessions)(reversed, { without: 'source' }, sampleContext);
    await expect(accept).rejects.toMatchObject(refused);

    await loseNode(destination, 'new-2');
    await expect(openSurvivor(sessions, pair, sampleContext)).resolves.toMatchObject({ node: 'pg-1' });
  } finally {
    await destroy();
  }
});
