import { type NodeId, nodeSpec, valueOf } from '../../../core/index.js';
import type { Health, NodeFacts, SafetyFacet } from '../../../core/ports/safety.js';
import { orUnknown } from '../failures.js';
import { treatmentOf } from './reviewed-settings.js';
import {
  editedSinceStart,
  howToEdit,
  noHostCommands,
  startupFacts,
  unreadableConfig,
} from '../startup-facts.js';
import type { EtcdDeps, EtcdOperation } from './context.js';
import { type EtcdConfig, readStartupConfigs } from './next-version/startup-config.js';
import { findPatroniClusters } from './patroni/dependents.js';
import { isResponding } from './formation/snapshot.js';

/** Users and roles are replicated, so the facts of an etcd member are its startup settings. */
export const createSafety = (deps: EtcdDeps): SafetyFacet => ({
  rules: {
    restart: { covers: 'flags, environment and configuration file, except in pods' },
    candidate: { covers: 'flags, environment and configuration file, except in pods' },
    attempt: { covers: 'the leadership transfer' },
    health: { covers: 'the leader locks of Patroni clusters' },
    proof: { covers: "the probe's writes" },
  },
  howToChange: { setting: howToEdit },
  readNode: (cluster, node, ctx) => readNode({ ...deps, cluster, ctx }, node),
  readHealth: (cluster, ctx) => readHealth({ ...deps, cluster, ctx }),
});

async function readNode({ cluster, ctx, ...deps }: EtcdOperation, node: NodeId): Promise<NodeFacts> {
  const host = deps.host(nodeSpec(cluster, node));
  if (!host.has('exec')) return unreadableConfig(noHostCommands);
  const configs = await orUnknown(readStartupConfigs(host, cluster, ctx), ctx);
  // A YAML error continues with an excerpt of the file.
  if (configs.kind === 'unknown') return unreadableConfig(configs.reason.replace(/\n.*/s, ''));
  const { current, next, caveat, isScripted, process: found } = configs.value;
  // Without /proc, the plan must also list a stopped member, which would otherwise block the run once it starts.
  if (
    found === 'missing' &&
    (process.platform !== 'linux' || (await isResponding({ ...deps, cluster, ctx }, node)))
  )
    return unreadableConfig(`the worker cannot inspect the etcd process of ${node}`);
  const saved = settingsOf(next);
  const inUse = current
    ? settingsOf(current)
    : { ...saved, ...(await readQuota({ ...deps, cluster, ctx }, node)) };
  return {
    facts: startupFacts(
      withQuota(inUse),
      withQuota(saved),
      treatmentOf,
      (name) => found === 'unmanaged' && !(name in saved),
    ),
    hidesEdits: !next.file && (isScripted === true || caveat !== undefined),
    unread: [
      ...(current ? [] : [editedSinceStart]),
      ...(caveat === undefined ? [] : [{ what: 'what the next start would load', reason: caveat }]),
    ],
  };
}

const quota = 'quota-backend-bytes';

/** A missing or zero quota means 2 GiB. https://etcd.io/docs/v3.6/dev-guide/limit/ */
const withQuota = (settings: Record<string, string>): Record<string, string> => ({
  ...settings,
  [quota]: String(Number(settings[quota]) || 2 ** 31),
});

/** A member reports its quota, unlike its other settings. After a failure, `editedSinceStart` covers it too. */
async function readQuota(
  { client, cluster, ctx }: EtcdOperation,
  node: NodeId,
): Promise<Record<string, string>> {
  const metrics = valueOf(
    await orUnknown(client.get(cluster, node, '/metrics', { signal: ctx.signal }), ctx),
  );
  const bytes = /^etcd_server_quota_backend_bytes (\S+)$/m.exec(metrics ?? '')?.[1];
  return bytes === undefined ? {} : { [quota]: bytes };
}

/** Returns the settings by the names of their flags. With a configuration file, etcd ignores the other sources. */
function settingsOf({ args, env, file }: EtcdConfig): Record<string, string> {
  const variables = Object.entries(env).map(
    ([name, value]) => [name.slice('ETCD_'.length).toLowerCase().replaceAll('_', '-'), value] as const,
  );
  const flags = args.flatMap((arg, i) => {
    const [, name, value] = /^--?([a-z][^=]*)(?:=(.*))?$/s.exec(arg) ?? [];
    const following = args[i + 1] ?? '-';
    return name === undefined
      ? []
      : [[name, value ?? (following.startsWith('-') ? 'true' : following)] as const];
  });
  const entries = (file ? fileEntries(file) : [...variables, ...flags]).filter(([, value]) => value !== '');
  return Object.fromEntries(entries.map(([name, value]) => [name.replace(/^experimental-/, ''), value]));
}

const fileEntries = (section: object, prefix = ''): (readonly [string, string])[] =>
  Object.entries(section).flatMap(([name, value]: [string, unknown]) => {
    if (value instanceof Object && !Array.isArray(value))
      return fileEntries(value, name.startsWith('peer-') ? 'peer-' : '');
    return [[prefix + name, [value].flat().join()]];
  });

async function readHealth(etcd: EtcdOperation): Promise<Health> {
  const clusters = await findPatroniClusters(etcd);
  if (clusters.kind === 'unknown')
    return {
      checks: [],
      unread: [{ what: 'the leader locks of Patroni clusters', reason: clusters.reason }],
    };
  return {
    checks: clusters.value.map(({ path, leader }) => ({
      name: `Patroni cluster ${path} has a leader`,
      ...(leader === undefined && {
        problem: {
          message: `the Patroni cluster ${path} no longer has a leader`,
          remedy: 'check its members with `patronictl list`, and their connections to etcd',
        },
      }),
    })),
  };
}
