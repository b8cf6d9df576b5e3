import { createHash } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { ClusterSpec } from '../../core/index.js';
import { trainDocuments } from '../../core/train/fleet.js';
import type { ReleaseTrainSpec } from '../../core/train/spec.js';
import type { TrainDocuments } from '../../core/train/state.js';

/** What a train is started or updated with. Three hundred Cluster documents as they are would fill a payload. */
export const packTrain = (spec: ReleaseTrainSpec, clusters: readonly ClusterSpec[]): TrainDocuments =>
  trainDocuments(spec, clusters, {
    digest: (text) => createHash('sha256').update(text).digest('hex'),
    pack: (some) => gzipSync(JSON.stringify(some), { level: 9 }).toString('base64'),
  });

export const unpack = (pack: string): readonly ClusterSpec[] =>
  JSON.parse(gunzipSync(Buffer.from(pack, 'base64')).toString('utf8')) as ClusterSpec[];
