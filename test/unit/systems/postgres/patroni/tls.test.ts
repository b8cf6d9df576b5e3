import { afterEach, expect, it } from 'vitest';
import { createPatroniClient } from '../../../../../adapters/systems/postgres/patroni/client.js';
import { type RestApi, restApi } from './rest-api.js';

let api: RestApi | undefined;
afterEach(() => api?.close());

const client = createPatroniClient({ resolve: (ref) => Promise.resolve(ref), redact: (text) => text });

/** A self-signed certificate for 127.0.0.1, used only in this test. */
const cert = `-----BEGIN CERTIFICATE-----
MIIBRjCB7aADAgECAgEBMAoGCCqGSM49BAMCMBIxEDAOBgNVBAMMB3BhdHJvbmkw
IBcNMjAwMTAxMDAwMDAwWhgPMjEyMDAxMDEwMDAwMDBaMBIxEDAOBgNVBAMMB3Bh
dHJvbmkwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQm4pPtSnVC8xgjCxXkSGsr
wEYdqJmlKjYwD5+mzbVyGG+olAbtgaKLzxjV9Q28r+Htjh48AQ040UbBiBrRuCb9
ozIwMDAPBgNVHREECDAGhwR/AAABMB0GA1UdDgQWBBTAVqKVjiQ2kb77cTsv7ZIz
V7fLHTAKBggqhkjOPQQDAgNIADBFAiAFQkWkvcxvnW3ioRg8hChaGVVau9KAytEr
HgamLzTSeQIhANIdFfFR3/5V0ZHfSdb9PtYKr3eRJT/fuXfnhbg53JK4
-----END CERTIFICATE-----`;
const key = `-----BEGIN PRIVATE KEY-----
MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgb15bV0cBTnq1m40X
z0KgS8scs0Pr+5ujKPqfS71zJUShRANCAAQm4pPtSnVC8xgjCxXkSGsrwEYdqJml
KjYwD5+mzbVyGG+olAbtgaKLzxjV9Q28r+Htjh48AQ040UbBiBrRuCb9
-----END PRIVATE KEY-----`;

it('R-SAFE-1: rejects a self-signed API certificate unless rejectUnauthorized is false', async () => {
  const change = async (tls?: object): Promise<void> => {
    api?.close();
    api = await restApi({ get: () => ({}), tls: { cert, key }, settings: { tls } });
    await client.send(api.cluster, 'p1', 'PATCH', '/config', {});
  };
  await expect(change({})).rejects.toMatchObject({
    code: 'SYSTEM_UNREACHABLE',
    message: expect.stringContaining('self-signed') as string,
    remedy: expect.stringContaining('settings.patroni.tls.rejectUnauthorized to false') as string,
  });
  await expect(change()).rejects.toMatchObject({
    remedy: expect.stringContaining('restapi.certfile') as string,
  });
  await change({ rejectUnauthorized: false });
  expect(api?.changes).toEqual(['PATCH /config {}']);
});
