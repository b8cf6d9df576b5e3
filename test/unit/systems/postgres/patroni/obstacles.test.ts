import { describe, expect, it } from 'vitest';
import { patroniObstacles } from '../../../../../adapters/systems/postgres/patroni/obstacles.js';
import { sampleFacts } from './sample-facts.js';

type Change = Parameters<typeof sampleFacts>[0];

describe("R-PLAN-2: blockers in Patroni's status", () => {
  it('a healthy cluster has none', () => {
    expect(patroniObstacles(sampleFacts({}))).toEqual([]);
  });

  it.each<[string, Change]>([
    ['PATRONI_UNKNOWN', { p2: 'Patroni of p2 does not answer' }],
    ['PATRONI_PAUSED', { cluster: { pause: true }, settings: { pause: true } }],
    ['PATRONI_NO_LEADER', { cluster: { members: [{ name: 'p1', role: 'replica', state: 'running' }] } }],
    [
      'PATRONI_SCHEDULED',
      { cluster: { scheduled_switchover: { at: '2026-12-24T04:00:00+00:00', from: 'p1' } } },
    ],
    ['PATRONI_STANDBY_CLUSTER', { settings: { standby_cluster: { host: '10.0.0.9' } } }],
    ['PATRONI_ASYNCHRONOUS', { settings: { synchronous_mode: false } }],
    ['PATRONI_PENDING_RESTART', { member: { pending_restart: true } }],
    ['PATRONI_CASCADE', { member: { tags: { replicatefrom: 'p3' } } }],
    ['PATRONI_TIMELINES', { member: { timeline: 2 } }],
    ['PATRONI_MEMBER', { member: { name: 'p9' } }],
    ['PATRONI_VERSION', { p2: { patroni: { version: '2.1.4', scope: 'demo', name: 'p2' } } }],
    [
      'PATRONI_VERSION',
      { p2: { server_version: 180001, patroni: { version: '4.0.6', scope: 'demo', name: 'p2' } } },
    ],
    ['PATRONI_NAME', { p2: { patroni: { version: '4.1.5', scope: 'demo', name: 'db-2' } } }],
    ['PATRONI_FOREIGN', { p2: { patroni: { version: '4.1.5', scope: 'other', name: 'p2' } } }],
    ['PATRONI_FOREIGN', { p2: { database_system_identifier: '1' } }],
    ['PATRONI_WATCHDOG', { p2: { watchdog_failed: true } }],
    ['PATRONI_FAILSAFE', { p2: { failsafe_mode_is_active: true } }],
  ])('%s', (code, change) => {
    const found = patroniObstacles(sampleFacts(change));
    expect(found.map((o) => o.code)).toEqual([code]);
    expect(found[0]?.remedy).toMatch(/\w+/);
  });

  it('asynchronous replication can be acknowledged', () => {
    const [found] = patroniObstacles(sampleFacts({ settings: { synchronous_mode: false } }));
    expect(found?.acceptAs).toBe('asynchronous-replication');
  });

  it('a pending restart can be acknowledged', () => {
    const [found] = patroniObstacles(sampleFacts({ member: { pending_restart: true } }));
    expect(found).toMatchObject({
      acceptAs: 'pending-restart',
      remedy: expect.stringMatching(/rollgate restart/) as string,
      resolvedByRestart: true,
    });
  });

  it('names the run that enabled maintenance mode', () => {
    const pause = { pause: true, rollgate: { run: 'upgrade-7' } };
    const [found] = patroniObstacles(sampleFacts({ settings: pause }));
    expect(found?.message).toContain('upgrade-7');
  });
});
