import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { freePort } from '../../../lab/free-port.js';
import { connectTemporal, nativeConnectOptions } from '../../../adapters/temporal/connection.js';
import { temporalAddress } from '../../support/client/temporal.js';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'rollgate-connection-'));
  for (const name of Object.keys(process.env)) if (name.startsWith('TEMPORAL_')) vi.stubEnv(name, undefined);
  // Ignore the configuration file of the user who runs the tests.
  vi.stubEnv('XDG_CONFIG_HOME', directory);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(directory, { recursive: true });
});

describe('R-SAFE-1: standard Temporal environment configuration', () => {
  it('connects to TEMPORAL_ADDRESS and TEMPORAL_NAMESPACE', async () => {
    vi.stubEnv('TEMPORAL_ADDRESS', temporalAddress());
    const first = await connectTemporal();
    expect(first.namespace).toBe('default');
    await first.connection.close();
    vi.stubEnv('TEMPORAL_NAMESPACE', 'payments');
    const second = await connectTemporal();
    expect(second.namespace).toBe('payments');
    await second.connection.close();
  });

  it('reports an unreachable server with its address and a remedy', async () => {
    const port = await freePort();
    vi.stubEnv('TEMPORAL_ADDRESS', `127.0.0.1:${port}`);
    await expect(connectTemporal()).rejects.toMatchObject({
      code: 'TEMPORAL_UNREACHABLE',
      message: expect.stringContaining(`127.0.0.1:${port}`) as string,
      remedy: expect.stringContaining('TEMPORAL_ADDRESS') as string,
    });
  });

  it('enables TLS for an API key and omits the key from errors', async () => {
    vi.stubEnv('TEMPORAL_ADDRESS', temporalAddress().replace('127.0.0.1', 'localhost'));
    vi.stubEnv('TEMPORAL_API_KEY', 'canary-api-key');
    expect(nativeConnectOptions()).toMatchObject({ apiKey: 'canary-api-key', tls: true });
    // The test server has no TLS, so the connection would succeed only if the key were sent in plaintext.
    const failure: unknown = await connectTemporal().catch((error: unknown) => error);
    expect(failure).toMatchObject({ code: 'TEMPORAL_UNREACHABLE' });
    expect(`${String(failure)} ${JSON.stringify(failure)}`).not.toContain('canary-api-key');
  });

  it('reads mTLS certificates from the TEMPORAL_TLS_* paths', () => {
    const at = (name: string): string => join(directory, name);
    for (const name of ['client.pem', 'client.key', 'ca.pem']) writeFileSync(at(name), name);
    vi.stubEnv('TEMPORAL_TLS_CLIENT_CERT_PATH', at('client.pem'));
    vi.stubEnv('TEMPORAL_TLS_CLIENT_KEY_PATH', at('client.key'));
    vi.stubEnv('TEMPORAL_TLS_SERVER_CA_CERT_PATH', at('ca.pem'));
    vi.stubEnv('TEMPORAL_TLS_SERVER_NAME', 'temporal.example');
    const { tls } = nativeConnectOptions();
    if (typeof tls !== 'object' || tls === null) throw new Error('TLS is not configured');
    expect(tls.serverNameOverride).toBe('temporal.example');
    expect(Buffer.from(tls.clientCertPair?.crt ?? []).toString()).toBe('client.pem');
    expect(Buffer.from(tls.clientCertPair?.key ?? []).toString()).toBe('client.key');
    expect(Buffer.from(tls.serverRootCACertificate ?? []).toString()).toBe('ca.pem');
  });

  it('reads a temporal.toml profile and lets the environment override it', () => {
    const file = join(directory, 'temporal.toml');
    writeFileSync(file, '[profile.prod]\naddress = "temporal.example:7233"\nnamespace = "ops"\n');
    vi.stubEnv('TEMPORAL_CONFIG_FILE', file);
    vi.stubEnv('TEMPORAL_PROFILE', 'prod');
    expect(nativeConnectOptions().address).toBe('temporal.example:7233');
    vi.stubEnv('TEMPORAL_ADDRESS', 'other.example:7233');
    expect(nativeConnectOptions().address).toBe('other.example:7233');
  });

  it('reports an unreadable configuration as a usage error', async () => {
    const file = join(directory, 'temporal.toml');
    writeFileSync(file, 'this is no TOML');
    vi.stubEnv('TEMPORAL_CONFIG_FILE', file);
    await expect(connectTemporal()).rejects.toMatchObject({ code: 'USAGE', exitCode: 2 });
    vi.stubEnv('TEMPORAL_CONFIG_FILE', undefined);
    vi.stubEnv('TEMPORAL_TLS_CLIENT_CERT_PATH', join(directory, 'absent.pem'));
    expect(() => nativeConnectOptions()).toThrow(expect.objectContaining({ code: 'USAGE' }));
  });
});
