import { mkdir } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { extract, ofRelease } from '../../releases/release.js';
import { newUser } from './fixture.js';

it('R-KEEP-2: the service starts on the state directory of 1a2bcf69 and serves its run', async () => {
  const { directory, rollgate } = await newUser();
  await mkdir(directory, { mode: 0o700 });
  extract(ofRelease('1a2bcf69', 'records/embedded/state.tar.gz'), directory);
  // The run was waiting for its first approval. Whether that has expired depends on the date.
  const { stdout, stderr } = await rollgate('status orders -o json', { DB_PASSWORD: 'example' });
  expect(JSON.parse(stdout || '{}'), stderr).toMatchObject({
    run: { id: '01a2d0a3-a5d7-7282-812b-4d92c44ae280' },
    plan: { hash: 'db13d77b16719b4b' },
  });
});
