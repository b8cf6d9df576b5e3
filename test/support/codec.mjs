import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import proto from '@temporalio/proto';

const { Payload } = proto.temporal.api.common.v1;
const key = Buffer.alloc(32, 'of the tests');
const encoding = Buffer.from('binary/encrypted');

function encrypt(payload) {
  const iv = randomBytes(12);
  const cipher = createCipheriv('aes-256-gcm', key, iv);
  const text = Buffer.concat([cipher.update(Payload.encode(payload).finish()), cipher.final()]);
  return { metadata: { encoding }, data: Buffer.concat([iv, cipher.getAuthTag(), text]) };
}

function decrypt(payload) {
  if (!encoding.equals(payload.metadata?.encoding ?? Buffer.alloc(0))) return payload;
  const decipher = createDecipheriv('aes-256-gcm', key, payload.data.subarray(0, 12));
  decipher.setAuthTag(payload.data.subarray(12, 28));
  return Payload.decode(Buffer.concat([decipher.update(payload.data.subarray(28)), decipher.final()]));
}

/**
 * A typical Temporal payload codec. It encrypts with AES-256-GCM and decodes unencrypted payloads unchanged.
 */
export default {
  encode: async (payloads) => payloads.map(encrypt),
  decode: async (payloads) => payloads.map(decrypt),
};
