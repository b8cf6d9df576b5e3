import { stat } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { expectGone, newUser, pidsOf } from './fixture.js';

it('concurrent commands start one service with two workers, which a later command uses without --embedded', async () => {
  const { directory, succeed, status } = await newUser();
  const results = await Promise.all([succeed('list --embedded'), succeed('list --embedded')]);
  const running = await status();
  for (const { stderr } of results) expect(stderr).toContain(running.ui);
  expect((await stat(directory)).mode & 0o777).toBe(0o700);

  const { stdout } = await succeed('doctor');
  expect(running.pids.workers).toHaveLength(2);
  expect(
    stdout
      .match(/\d+(?=@)/g)
      ?.map(Number)
      .sort(),
  ).toEqual([...running.pids.workers].sort());

  await succeed('embedded stop');
  await expectGone(pidsOf(running));
});
