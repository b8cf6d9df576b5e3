import { mkdir } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { extract, ofRelease } from '../../releases/release.js';
import { newUser } from './fixture.js';

it.each([
  ['1a2bcf69', '01a2d0a3-a5d7-7282-812b-4d92c44ae280', 'db13d77b16719b4b'],
  ['d07e0bda', '01a2fc07-3a31-7267-aedc-3ecfd28e3fbf', '69b45862bd98318a'],
] as const)(
  'R-KEEP-2: the service starts on the state directory of %s and serves its run',
  async (release, id, hash) => {
    const { directory, rollgate } = await newUser();
    await mkdir(directory, { mode: 0o700 });
    extract(ofRelease(release, 'records/embedded/state.tar.gz'), directory);
    // The run was waiting for its first approval. Whether that has expired depends on the date.
    const { stdout, stderr } = await rollgate('status orders -o json', { DB_PASSWORD: 'example' });
    expect(JSON.parse(stdout || '{}'), stderr).toMatchObject({ run: { id }, plan: { hash } });
  },
);
