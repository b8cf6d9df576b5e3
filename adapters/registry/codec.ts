import type { PayloadCodec } from '@temporalio/common';
import { z } from 'zod';
import { RollgateError } from '../../core/index.js';
import { loadModule } from './load-module.js';

const Codec = z.custom<PayloadCodec>((value) => {
  const codec = value as Partial<PayloadCodec> | undefined;
  return typeof codec?.encode === 'function' && typeof codec.decode === 'function';
});

/**
 * A codec module exports either one codec or a Temporal `DataConverter`, of which only the codecs are used.
 */
const CodecExport = z.union([
  z.looseObject({ payloadCodecs: z.array(Codec).min(1) }).transform((converter) => converter.payloadCodecs),
  Codec.transform((codec) => [codec]),
]);

/** @param file The module's path relative to the current directory, or its `file:` URL. */
export async function loadCodec(file: string): Promise<PayloadCodec[]> {
  const codecs = CodecExport.safeParse(await loadModule('codec', file));
  if (codecs.success) return codecs.data;
  throw new RollgateError(
    'PLUGIN_REFUSED',
    `${file} is not a valid codec: its default export must have encode and decode methods, or a payloadCodecs array`,
    'Use an ES module whose default export is a PayloadCodec as defined by the Temporal TypeScript SDK.',
  );
}
