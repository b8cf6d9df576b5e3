import type { RunState } from '../../../core/index.js';
import { renderPipelineHtml } from '../../../activities/report/html/pipeline.js';
import { renderHtml } from '../../../activities/report/html/run.js';
import { renderTrainHtml } from '../../../activities/report/html/train/page.js';
import { summarizePipeline } from '../../../activities/report/summarize-pipeline.js';
import { summarize } from '../../../activities/report/summarize.js';
import { trains } from '../../support/client/train-states.js';
import { formedRun, switchedRun } from './etcd-fixture.js';
import { failedRun, finishedRun, runInProgress } from './fixture.js';
import { copyingRun, differingRun, migratedRun } from './migration-fixture.js';
import {
  betweenStages,
  completedPipeline,
  rolledBackPipeline,
  rollingBackPipeline,
} from './pipeline-fixture.js';
import { shardedRun } from './shards-fixture.js';

const run = (state: RunState): string => renderHtml(summarize(state), state);
const pipeline = (state: ReturnType<typeof completedPipeline>): string =>
  renderPipelineHtml(summarizePipeline(state), state);

/** Rendered `report.html` pages for typical scenarios, shared by the style, legend and browser tests. */
export const pages = {
  'a run': run(finishedRun()),
  'a run in progress': run(runInProgress()),
  'a run that failed': run(failedRun()),
  'a run on three shards': run(shardedRun()),
  'a version switch': run(switchedRun()),
  'a formation': run(formedRun()),
  'a migration': run(migratedRun()),
  'a migration during the copy': run(copyingRun()),
  'a migration whose copies differ': run(differingRun()),
  'a pipeline': pipeline(completedPipeline()),
  'a pipeline between its stages': pipeline(betweenStages()),
  'a pipeline that is rolling back': pipeline(rollingBackPipeline()),
  'a pipeline that was rolled back': pipeline(rolledBackPipeline()),
  'a train': renderTrainHtml(trains.completed, '2027-01-14T00:00:00.000Z'),
  'a train that is halted': renderTrainHtml(trains.halted, '2027-01-12T13:00:00.000Z'),
} as const;
