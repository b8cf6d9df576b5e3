import { expect, test } from 'vitest';
import { pinArtifacts } from '../../../activities/pin-artifacts.js';

const sha256 = 'a'.repeat(64);

test("R-PLAN-2: pins a host's cached artifact for all nodes if the cluster file omits the version", () => {
  const found = (node: string, sum: string) =>
    ({ node, version: '3.5.35', state: { kind: 'ok', sha256: sum, path: '/kept', fetch: true } }) as const;
  const { artifacts, reports } = pinArtifacts({}, [
    found('e1', sha256),
    found('e2', sha256),
    found('e3', 'b'),
  ]);
  expect(artifacts).toEqual({ '3.5.35': { path: '/kept', sha256 } });
  expect(reports.map(({ state }) => state.kind)).toEqual(['ok', 'ok', 'differs']);
});
