import { createHmac } from 'node:crypto';
import { createServer, type IncomingHttpHeaders, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { TrainMessage } from '../../../core/train/state.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { createNotify } from '../../../activities/hooks/notify.js';

const message: TrainMessage = {
  id: 'a/halted/1',
  kind: 'halted',
  train: 'pg',
  at: '2027-01-05T10:00:00.000Z',
  text: 'The train pg is halted: <!channel> & *more*',
  commands: ['rollgate train resume pg'],
};
const { signal } = new AbortController();
const notify = createNotify(createSecretResolver());

let server: Server;
let base: string;
let got: { method?: string; headers: IncomingHttpHeaders; body: string }[];
beforeEach(async () => {
  got = [];
  server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      got.push({ method: request.method, headers: request.headers, body: Buffer.concat(chunks).toString() });
      response
        .writeHead(Number(/status\/(\d+)/.exec(request.url ?? '')?.[1] ?? 204), { location: '/' })
        .end(request.url?.includes('echo') === true ? request.url.split(/[/=]/).at(-1) : undefined);
    });
  });
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening));
  base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterEach(() => {
  vi.unstubAllEnvs();
  server.closeAllConnections();
  server.close();
});

describe('R-TRAIN-4: a notification', () => {
  it.each([
    ['a plain key', 'a plain key', Buffer.from('a plain key')],
    ['a key in base64', 'whsec_AAEC/w==', Buffer.from([0, 1, 2, 255])],
  ])(
    'is posted to a webhook as JSON, with its ID, timestamp and body signed by %s',
    async (_, secret, key) => {
      vi.stubEnv('HOOK_SECRET', secret);
      await notify({ webhook: `${base}/hook`, secret: 'env:HOOK_SECRET' }, message, signal);
      const [{ method, headers, body } = { headers: {} as IncomingHttpHeaders, body: '' }] = got;
      expect([method, JSON.parse(body), headers['webhook-id']]).toEqual(['POST', message, message.id]);
      const signed = createHmac('sha256', key).update(
        `${message.id}.${String(headers['webhook-timestamp'])}.${body}`,
      );
      expect(headers['webhook-signature']).toBe(`v1,${signed.digest('base64')}`);
    },
  );

  it.each(['/hunter2Canary', '?token=hunter2%2BCanary'])(
    'hides the token in %s if the receiver repeats it',
    async (token) => {
      await expect(notify({ webhook: `${base}/status/403/echo${token}` }, message, signal)).rejects.toThrow(
        /403: \[secret\]$/,
      );
    },
  );

  it('is escaped for Slack so that it cannot trigger mentions', async () => {
    vi.stubEnv('SLACK', `${base}/services/token\n`);
    await notify({ slack: 'env:SLACK' }, message, signal);
    expect(JSON.parse(got[0]?.body ?? '')).toEqual({
      text: 'The train pg is halted: &lt;!channel&gt; &amp; *more*\nrollgate train resume pg',
      mrkdwn: false,
    });
  });

  it.each([302, 404, 500])('fails on HTTP status %i', async (status) => {
    await expect(notify({ webhook: `${base}/status/${status}` }, message, signal)).rejects.toThrow(
      `webhook ${base} returned HTTP status ${status}`,
    );
    expect(got).toHaveLength(1);
  });

  it.each(['no-url/t0ken', 'closed'])('R-SPEC-3: does not reveal the URL in an error (%s)', async (how) => {
    vi.stubEnv('SLACK', how === 'closed' ? `${base}/t0ken` : how);
    await new Promise((closed) => server.close(closed));
    const error = await notify({ slack: 'env:SLACK' }, message, signal).catch((thrown: unknown) => thrown);
    expect(String(error)).toMatch(/^Error: could not reach Slack: /);
    expect(String(error)).not.toContain('t0ken');
    expect(error).not.toHaveProperty('cause');
  });
});
