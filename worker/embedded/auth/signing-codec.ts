import { createHmac, timingSafeEqual } from 'node:crypto';
import {
  defaultPayloadConverter,
  type Payload,
  type PayloadCodec,
  type SerializationContext,
} from '@temporalio/common';

const scopeKey = 'rollgate-scope';
const signatureKey = 'rollgate-signature';

/**
 * Creates a codec that signs each list of payloads for the workflow or activity that owns it. The signature is stored
 * in the metadata of the first payload, so the data remains readable.
 *
 * Payloads without a valid signature decode to `undefined`, and the interceptors then reject the call. Throwing here
 * would fail every workflow task of a run that has received an unsigned signal.
 *
 * @param userCodecs applied before signing, and never given unverified data
 */
export function createSigningCodec(key: Uint8Array, userCodecs: readonly PayloadCodec[]): PayloadCodec {
  function sign(scope: Uint8Array, payloads: readonly Payload[]): Buffer {
    const layout = payloads.map(({ metadata, data }) => [
      data?.length ?? 0,
      Object.entries(metadata ?? {})
        .map(([name, value]) => `${name}=${hex(value)}`)
        .sort(),
    ]);
    const hmac = createHmac('sha256', key).update(JSON.stringify([hex(scope), layout]));
    for (const { data } of payloads) if (data?.length) hmac.update(data);
    return Buffer.from(hmac.digest('base64'));
  }

  function verify(
    [first, ...rest]: readonly Payload[],
    context?: SerializationContext,
  ): Payload[] | undefined {
    const { [scopeKey]: storedScope, [signatureKey]: signature, ...metadata } = first?.metadata ?? {};
    if (!storedScope || !signature) return undefined;
    const payloads = [{ metadata, data: first?.data }, ...rest];
    // Only code that reads raw histories and descriptions decodes without a context.
    const expected = sign(context ? scopeOf(context) : storedScope, payloads);
    return signature.length === expected.length && timingSafeEqual(signature, expected)
      ? payloads
      : undefined;
  }

  return {
    async encode(plain, context) {
      let payloads = plain;
      for (const codec of userCodecs) payloads = await codec.encode(payloads, context);
      const [first, ...rest] = payloads;
      if (!first) return [];
      const scope = scopeOf(context);
      const metadata = { ...first.metadata, [scopeKey]: scope, [signatureKey]: sign(scope, payloads) };
      return [{ metadata, data: first.data }, ...rest];
    },

    async decode(received, context) {
      let payloads = verify(received, context);
      if (!payloads) return received.map(() => defaultPayloadConverter.toPayload(undefined));
      for (const codec of userCodecs.toReversed()) payloads = await codec.decode(payloads, context);
      return payloads;
    },
  };
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

function scopeOf(context: SerializationContext | undefined): Buffer {
  if (!context || context.type === 'nexus') return Buffer.from('[]');
  const activity = context.type === 'activity' ? [context.activityId] : [];
  return Buffer.from(JSON.stringify([context.namespace, context.workflowId, ...activity]));
}
