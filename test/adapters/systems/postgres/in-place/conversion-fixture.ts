import { readdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { requireFacet } from '../../../../../activities/effect.js';
import { type HostLookup, nodeSpec, RollgateError } from '../../../../../core/index.js';
import type { InPlaceFacet, InPlaceJob, InPlaceLayout } from '../../../../../core/ports/in-place.js';
import { layoutOf } from '../../../../../adapters/hosts/local/layout.js';
import type { SampleClusterOptions } from '../../../../../lab/postgres/cluster.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { createPostgresSystem } from '../../../../../adapters/systems/postgres/system.js';
import { overrideHost } from '../../../../support/hosts/overrides.js';
import { realCluster, until } from '../fixture.js';

export const hostDown = () => new RollgateError('HOST_UNKNOWN', 'the host is down', 'Retry.');

/** Wraps a host operation. `call` has the script and its arguments, or is `start` or `stop`. */
type Interceptor = <T>(node: string, call: string, proceed: () => Promise<T>) => Promise<T>;

/** Starts a cluster whose table `public.t` has 1,000 rows, for an upgrade from 14 to 18 with `pg-1` as the primary. */
export async function conversionFixture(
  layout: Omit<InPlaceLayout, 'primary'>,
  options: SampleClusterOptions = {},
) {
  const artifacts = options.artifacts ?? ['18.4'];
  const real = await realCluster({ version: '14.23', ...options, artifacts }, []);
  onTestFinished(() => real.dispose());
  const { cluster, ctx } = real;
  const to = String(parseInt(artifacts[0] ?? '', 10));
  const job: InPlaceJob = { cluster, to, layout: { primary: 'pg-1', ...layout } };
  const ids = cluster.nodes.map(({ id }) => id);
  const facetOn = (host: HostLookup) =>
    requireFacet(createPostgresSystem({ host, secrets: createSecretResolver() }), 'inPlace');
  const facet = facetOn(real.host);
  const dataOf = (id: string) => layoutOf(nodeSpec(cluster, id)).dataDir;
  const value = async (id: string, query: string): Promise<unknown> =>
    Object.values((await real.sql(id, query))[0] ?? {})[0];
  const intercepted = (intercept: Interceptor): InPlaceFacet =>
    facetOn(
      overrideHost(real.host, ({ node: { id }, exec, lifecycle }) => ({
        exec: { run: (tool, at) => intercept(id, tool.args.join(' '), () => exec.run(tool, at)) },
        lifecycle: {
          start: (...input) => intercept(id, 'start', () => lifecycle.start(...input)),
          stop: (...input) => intercept(id, 'stop', () => lifecycle.stop(...input)),
        },
      })),
    );
  await real.sql(
    'pg-1',
    'CREATE TABLE public.t (n serial PRIMARY KEY); INSERT INTO public.t SELECT FROM generate_series(1, 1000)',
  );
  let rows = 1000;
  const write = async (id: string) => {
    await real.sql(id, 'INSERT INTO public.t DEFAULT VALUES');
    rows++;
  };

  return {
    real,
    job,
    ctx,
    facet,
    dataOf,
    value,
    write,
    intercepted,
    /** Returns a facet that cannot reach the host of one node. */
    without: (lost: string) =>
      intercepted((id, _, proceed) => (id === lost ? Promise.reject(hostDown()) : proceed())),
    async run(...steps: ('prepare' | 'convert' | 'open' | 'restoreRedundancy' | 'finalize' | 'discard')[]) {
      for (const step of steps) await facet[step](job, ctx);
    },
    /** Runs a script in the directory of a node, as the server's user. */
    async shell(id: string, script: string): Promise<string> {
      const tool = { artifact: '/bin', executable: 'sh', args: ['-ec', script], timeoutMs: 20_000 };
      const { code, stdout, stderr } = await real.host(nodeSpec(cluster, id)).exec.run(tool, ctx);
      expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
      return stdout.trim();
    },
    async configure(id: string, settings: Record<string, string>) {
      for (const [name, text] of Object.entries(settings))
        await real.sql(id, `ALTER SYSTEM SET ${name} = $$${text}$$`);
      await real.stop(id);
      await real.start(id);
      await real.ready(id);
    },
    /** Repeats a step, and lets the worker crash after each host operation that no earlier attempt has performed. */
    async withCrashes<T>(
      step: (facet: InPlaceFacet) => Promise<T>,
      afterCrash?: () => Promise<void>,
    ): Promise<T> {
      const seen = new Set<string>();
      for (;;) {
        const worker = { hasCrashed: false };
        const crashing = intercepted(async (id, call, proceed) => {
          if (worker.hasCrashed) throw new Error('the worker has crashed');
          const result = await proceed();
          // The record has a timestamp.
          const key = `${id} ${call.replaceAll(/\d{8}T\d{6}Z/g, '')}`;
          if (seen.has(key)) return result;
          seen.add(key);
          worker.hasCrashed = true;
          throw new Error('the worker has crashed');
        });
        try {
          return await step(crashing);
        } catch (error) {
          if (!worker.hasCrashed) throw error;
        }
        await afterCrash?.();
      }
    },
    /** Commits a row, and checks that the nodes run `major` and have all acknowledged rows. */
    async expectServing(major: number, primary = 'pg-1', nodes = ids) {
      await write(primary);
      for (const id of nodes) {
        expect(await value(id, "SELECT current_setting('server_version_num')::int / 10000")).toBe(major);
        await until(
          `${id} has ${rows} rows`,
          async () => (await value(id, 'SELECT count(*)::int FROM public.t')) === rows,
        );
      }
    },
    /** Lists the directories that the upgrade has left next to the data directories. */
    leftovers: () =>
      ids.flatMap((id) =>
        readdirSync(dirname(dataOf(id)))
          .filter((name) => /\.rollgate-(?!token|mode)/.test(name))
          .map((name) => `${id}/${name.replace(/\d{8}T\d{6}Z/, 'TIME')}`),
      ),
  };
}
