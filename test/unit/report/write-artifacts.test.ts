import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { PipelineSummary } from '../../../activities/report/pipeline-schema.js';
import { Summary } from '../../../activities/report/summary-schema.js';
import { writeArtifacts } from '../../../activities/report/write-artifacts.js';
import { finishedRun, runInProgress } from './fixture.js';
import { betweenStages, rolledBackPipeline, pipelineId, pipelineBeforeRollback } from './pipeline-fixture.js';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-report-'));
});
afterEach(() => rm(directory, { recursive: true, force: true }));

describe('R-PROOF-1: artifacts/<run id>/', () => {
  test('contains exactly summary.json, summary.txt and report.html', async () => {
    const state = finishedRun();
    const written = await writeArtifacts(state, join(directory, 'artifacts'));
    expect(written.directory).toBe(join(directory, 'artifacts', state.run.id));
    expect((await readdir(written.directory)).sort()).toEqual(['report.html', 'summary.json', 'summary.txt']);
    expect(written.files.map((f) => f.slice(written.directory.length + 1)).sort()).toEqual([
      'report.html',
      'summary.json',
      'summary.txt',
    ]);
    const summary = Summary.parse(
      JSON.parse(await readFile(join(written.directory, 'summary.json'), 'utf8')),
    );
    expect(summary.run.outcome).toBe('completed');
  });

  test('replaces the report of a run in progress with the final report', async () => {
    const { directory: target } = await writeArtifacts(runInProgress(), directory);
    const outcome = async () =>
      Summary.parse(JSON.parse(await readFile(join(target, 'summary.json'), 'utf8'))).run.outcome;
    expect(await outcome()).toBe('running');
    await Promise.all([writeArtifacts(finishedRun(), directory), writeArtifacts(finishedRun(), directory)]);
    expect(await outcome()).toBe('completed');
    expect(await readdir(target)).toHaveLength(3);
  });

  test('R-SWITCH-5: rewrites a single pipeline report after each stage', async () => {
    const reports: { outcome: string; chapters: number; sections: number }[] = [];
    for (const state of [betweenStages(), pipelineBeforeRollback(), rolledBackPipeline()]) {
      const written = await writeArtifacts(state, directory);
      expect(written.directory).toBe(join(directory, pipelineId));
      const read = (name: string): Promise<string> => readFile(join(written.directory, name), 'utf8');
      const { run, chapters } = PipelineSummary.parse(JSON.parse(await read('summary.json')));
      const sections = (await read('report.html')).match(/<article class="chapter"/g)?.length ?? 0;
      reports.push({ outcome: run.outcome, chapters: chapters.length, sections });
      expect(await read('summary.txt')).toContain(`Part ${chapters.length} of ${chapters.length}: `);
    }
    expect(reports).toEqual([
      { outcome: 'running', chapters: 1, sections: 1 },
      { outcome: 'running', chapters: 2, sections: 2 },
      { outcome: 'rolled-back', chapters: 3, sections: 3 },
    ]);
    expect(await readdir(directory)).toEqual([pipelineId]);
    expect(await readdir(join(directory, pipelineId))).toHaveLength(3);
  });

  test('R-SAFE-2: rejects a run ID that is not a plain file name and writes nothing', async () => {
    const state = finishedRun();
    for (const id of ['../../outside', '..', '', 'a/b']) {
      await expect(writeArtifacts({ ...state, run: { ...state.run, id } }, directory)).rejects.toMatchObject({
        code: 'INTERNAL',
      });
      const { pipeline, ...stage } = betweenStages();
      const strange = { ...stage, pipeline: { ...pipeline, runId: id } };
      await expect(writeArtifacts(strange, directory)).rejects.toMatchObject({ code: 'INTERNAL' });
    }
    expect(await readdir(directory)).toEqual([]);
  });
});
