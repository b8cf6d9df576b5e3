import { expect } from 'vitest';
import { nodeSpec } from '../../../core/index.js';
import { createDeployment } from '../../../lab/valkey/deployment.js';
import { parsePairs, withConnection } from '../../../adapters/systems/valkey/connection.js';
import {
  canonicalName,
  isImmutable,
  treatmentOf,
} from '../../../adapters/systems/valkey/facts/reviewed-settings.js';
import { configFileOf } from '../valkey-config.js';
import { type Change, type CreateSubject, idsOf } from './subject.js';

const otherValues: Record<string, string> = {
  yes: 'no',
  no: 'yes',
  noeviction: 'allkeys-lru',
  everysec: 'always',
  resetchannels: 'allchannels',
  ignore: 'panic',
};

export const valkeyFamily =
  (product: 'valkey' | 'redis'): CreateSubject =>
  async () => {
    const sample = await createDeployment({ product, config: ['user app on >app-secret ~app +@set'] });
    const replicas = ['n2', 'n3'];
    const onEach = (nodes: string[], ...command: string[]) =>
      Promise.all(nodes.map((id) => sample.call(id, ...command)));
    const setUser = async (nodes: string[], user: string, rule: string, ...undo: string[]) => {
      await onEach(nodes, 'ACL', 'SETUSER', user, rule);
      return () => onEach(nodes, 'ACL', 'SETUSER', user, ...undo);
    };
    const settingChange = (name: string, value: string, other: string): Change => ({
      risk: `setting/${canonicalName(name)}`,
      line: `${name} ${other}`,
      // Some of the reviewed settings would disconnect the test.
      ...(treatmentOf(canonicalName(name)) === 'block' &&
        !isImmutable.test(name) &&
        !/^(tls-|import-mode|key-memory)/.test(name) && {
          async atRuntime(node) {
            await sample.call(node, 'CONFIG', 'SET', name, other);
            return () => sample.call(node, 'CONFIG', 'SET', name, value);
          },
        }),
    });
    return {
      ...sample,
      primary: 'n1',
      upgrade: { to: product === 'redis' ? '7.4.7' : '9.1.0', accept: ['asynchronous-replication'] },
      drift: { risk: 'setting/maxmemory', line: 'maxmemory 500mb' },
      configFile: (node) => configFileOf(sample, node),
      async applyFile(node) {
        for (const verb of ['stop', 'start'] as const) await sample.node(node, verb);
        const primary = nodeSpec(sample.cluster, 'n1').address.split(':');
        await expect
          .poll(() => sample.call(node, 'REPLICAOF', ...primary), { timeout: 60_000 })
          .toMatch(/^OK/);
        await expect.poll(() => sample.info(node, 'master_link_status'), { timeout: 60_000 }).toBe('up');
      },
      write(node, key) {
        const { address } = nodeSpec(sample.cluster, node);
        const login = { label: node, address, user: 'app', password: 'app-secret', tls: undefined };
        return withConnection(login, { timeoutMs: 5000 }, (call) => call('SADD', 'app', key));
      },
      readKeys: async (node) => (await sample.call(node, 'SMEMBERS', 'app')).split('\n'),
      damage: {
        code: 'DAMAGE_DETECTED',
        cause: () =>
          setUser(idsOf(sample), 'app', 'off', 'on').then(async (undo) => {
            await onEach(idsOf(sample), 'CLIENT', 'KILL', 'USER', 'app');
            // The check looks for a rising count only after a login has been denied.
            const denials = async () => Number(await sample.info('n1', 'acl_access_denied_auth'));
            await expect.poll(denials, { timeout: 60_000 }).toBeGreaterThan(0);
            return undo;
          }),
      },
      failure: {
        // The primary promotes the candidate with PSYNC.
        cause: () => setUser(replicas, 'default', '-psync', '+@all'),
        count: async () =>
          Number(/cmdstat_failover:calls=(\d+)/.exec(await sample.call('n1', 'INFO', 'all'))?.[1]),
      },
      loseProbeWrites: () => sample.call('n1', 'DEL', 'rollgate:{0}'),
      async changes() {
        const settings = Object.entries(
          parsePairs((await sample.call('n2', 'CONFIG', 'GET', '*')).split('\n')),
        );
        return [
          ...settings.flatMap(([name, value = '']) => {
            const next = name.startsWith('maxmemory') && value === '0' ? 2 ** 30 : Number(value) + 1;
            const other = /^\d+$/.test(value) ? String(next) : otherValues[value];
            return other === undefined ? [] : settingChange(name, value, other);
          }),
          settingChange('notify-keyspace-events', '', 'Egx'),
          ...['>other-secret', '~other', '+get', '&news'].map((rule) => ({
            risk: 'user/added',
            line: `user added on ${rule}`,
            async atRuntime(node: string) {
              await sample.call(node, 'ACL', 'SETUSER', 'added', rule);
              return () => sample.call(node, 'ACL', 'DELUSER', 'added');
            },
          })),
        ];
      },
    };
  };
