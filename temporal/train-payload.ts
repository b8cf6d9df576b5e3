import { createHash } from 'node:crypto';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import type { ClusterSpec } from '../core/index.js';
import { trainDocuments } from '../core/train/fleet.js';
import type { ReleaseTrainSpec } from '../core/train/spec.js';
import type { TrainDocuments } from '../core/train/state.js';

/** The two qualities above it take seconds for a thousand documents. */
const params = { [constants.BROTLI_PARAM_QUALITY]: 9 };

/** What a train is started or updated with. Three hundred Cluster documents as they are would fill a payload. */
export const packTrain = (spec: ReleaseTrainSpec, clusters: readonly ClusterSpec[]): TrainDocuments =>
  trainDocuments(spec, clusters, {
    digest: (text) => createHash('sha256').update(text).digest('hex'),
    pack: (some) => brotliCompressSync(JSON.stringify(some), { params }).toString('base64'),
  });

export const unpack = (pack: string): readonly ClusterSpec[] =>
  JSON.parse(brotliDecompressSync(Buffer.from(pack, 'base64')).toString('utf8')) as ClusterSpec[];
