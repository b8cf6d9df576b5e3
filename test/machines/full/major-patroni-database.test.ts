import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { type ClusterSpec, isOver, outcomeOf } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { machineAddress } from '../../../lab/machines/machine.js';
import { runSql } from '../../../lab/machines/majors.js';
import { untilPatroniHealthy } from '../../../lab/patroni/cluster.js';
import { createPatroniPair } from '../../../lab/patroni/major-pair.js';
import { inDatabase } from '../../../adapters/systems/postgres/server/sessions.js';
import { approve, waitForApproval, waitForState, upgradeMajor } from '../major.js';
import { runLog } from '../upgrade.js';

const insert = (id: number, machines: number[], attributes = 'any') =>
  promisify(execFile)('psql', [
    `host=${machines.map(machineAddress).join()} user=postgres dbname=postgres connect_timeout=2 target_session_attrs=${attributes}`,
    '-Xwc',
    `BEGIN READ WRITE; INSERT INTO note VALUES (${id}); COMMIT`,
  ]);

it("R-MIG-2: an application that shares Patroni's role and database is fenced, and follows the cutover", async () => {
  const acknowledged: number[] = [];
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  async function application(): Promise<void> {
    for (let id = 1; !stop.signal.aborted; id++) {
      await insert(id, [1, 5], 'read-write').then(
        () => acknowledged.push(id),
        () => undefined,
      );
      await sleep(200);
    }
  }
  const shared = (cluster: ClusterSpec) => inDatabase(cluster, 'postgres');
  await upgradeMajor(
    async (where) => {
      const pair = await createPatroniPair({ ...where, newNodes: 1, content: 'SELECT' });
      await runSql(1, 'postgres', 'DROP DATABASE app (FORCE); CREATE TABLE note (id int PRIMARY KEY);');
      return { ...pair, cluster: shared(pair.cluster), destination: shared(pair.destination) };
    },
    {
      during: async (context) => {
        const writing = application();
        await waitForApproval(context, 'cutover');
        await expect(insert(0, [5])).rejects.toThrow('fenced by rollgate');
        await approve(context, 'cutover', 'accept');
        await waitForState(context, 'it has ended', isOver);
        const before = acknowledged.length;
        await expect.poll(() => acknowledged.length).toBeGreaterThan(before + 1);
        stop.abort();
        await writing;
      },
      after: async ({ sample }, { state }) => {
        expect([outcomeOf(state), migrationIn(state)?.sourceVerifiedBy], runLog(state)).toEqual([
          'completed',
          'audit',
        ]);
        await expect(insert(0, [1])).rejects.toThrow('fenced by rollgate');
        expect(
          await runSql(5, 'postgres', `SELECT unnest('{${acknowledged.join()}}'::int[]) EXCEPT TABLE note`),
        ).toBe('');
        expect(await runSql(5, 'postgres', 'SELECT tgname FROM pg_trigger')).toBe('');
        await untilPatroniHealthy(sample);
      },
    },
  );
});
