import { RollgateError } from '../../core/index.js';
import type { Entry } from './definitions.js';

/* These messages name keys but never their values, which could contain credentials. */

export const unknownCluster = (name: string): RollgateError =>
  new RollgateError(
    'NOT_IN_INVENTORY',
    `cluster ${name} is not in the worker's inventory`,
    "Add its Cluster document to the --clusters directory of every worker. A changed ConfigMap takes up to two minutes to arrive. If the document is already there, check the worker's log for reload errors.",
  );

export const differentCluster = (name: string, path: string): RollgateError =>
  new RollgateError(
    'NOT_IN_INVENTORY',
    `cluster ${name} differs from its definition in the worker's inventory at spec.${path}`,
    "Use the same cluster file as the workers, or update their --clusters directory. A changed ConfigMap takes up to two minutes to arrive. If the files are identical, check the worker's log for reload errors.",
  );

export const unknownEntry = (kind: Entry['kind'], path: string): RollgateError =>
  new RollgateError(
    'NOT_IN_INVENTORY',
    `the ${kind} at ${path} is not in the worker's inventory`,
    `Add a ${kind === 'data directory' ? 'StorageChange document for this cluster' : 'document'} with the same ${kind} to the --clusters directory of every worker.`,
  );

/** Rejects an input that rollgate's own workflows do not produce. */
export const unexpectedInput = (path: string, problem: string): RollgateError =>
  new RollgateError(
    'NOT_IN_INVENTORY',
    `a worker with an inventory does not accept ${path}: ${problem}`,
    'Start runs through the rollgate client or its documented workflows, and install the same rollgate version on all workers and clients.',
  );
