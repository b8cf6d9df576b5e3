import { RollgateError } from '../../core/index.js';
import { type TrainDocuments, trainIdOf } from '../../core/train/state.js';
import { rethrowFor } from '../../adapters/temporal/errors.js';
import { startUnlessRunning } from '../../adapters/temporal/runs.js';
import { packTrain, trainStartOf } from '../../adapters/temporal/train-payload.js';
import type { Session } from '../session.js';
import { formatPath } from '../../adapters/spec/document-schemas.js';
import { trainProblems, type TrainSpecs } from '../../adapters/spec/train-problems.js';

/** Specs that were built in code have not passed the checks of `loadSpecs`. */
export function validateAndPack(specs: TrainSpecs): TrainDocuments {
  const { train, clusters } = specs;
  const names = new Set<string>();
  for (const { name } of clusters) {
    if (names.has(name))
      throw new RollgateError(
        'SPEC_INVALID',
        `cluster ${name} is listed more than once`,
        'Remove the duplicate cluster.',
      );
    names.add(name);
  }
  const problems = trainProblems(specs);
  if (problems.length === 0) return packTrain(train, clusters);
  throw new RollgateError(
    'SPEC_INVALID',
    problems.map((p) => `${train.name} ${formatPath(['spec', ...p.path])}: ${p.message}`).join('\n'),
    problems.map((p) => p.remedy).join('\n'),
  );
}

/** Returns the ID of the train's first workflow execution. */
export async function startTrain(session: Session, documents: TrainDocuments): Promise<string> {
  const { name } = documents.spec;
  const workflowId = trainIdOf(name);
  const runId = await startUnlessRunning(session, trainStartOf(documents)).catch(rethrowFor(workflowId));
  if (runId !== undefined) return runId;
  throw new RollgateError(
    'RUN_ALREADY_RUNNING',
    `release train ${name} is already in progress (${workflowId})`,
    `Check the train with "rollgate train status ${name}". To apply changed files to it, use "rollgate train update -f FILE".`,
  );
}
