import { appendFileSync } from 'node:fs';
import type { Reporter, TestCase, TestModule } from 'vitest/node';
import { type FileResult, printList } from './results.js';
import { retry } from './retry.js';

/**
 * Lists retried tests, which Vitest reports as passed, and fails the run if a retry was not permitted.
 * @param path receives the result of each file as soon as it finishes, so that an interrupted run can resume
 */
export function createReporter(path: string | undefined): Reporter {
  const store = (result: FileResult): void => {
    if (path !== undefined) appendFileSync(path, `${JSON.stringify(result)}\n`);
  };
  return {
    onTestModuleEnd: (module) => store(resultOf(module)),
    onTestRunEnd(modules, unhandledErrors) {
      const results = modules.map(resultOf);
      if (results.some(({ failures }) => failures.length > 0)) process.exitCode = 1;
      printList(
        'Retried tests',
        results.flatMap(({ retries }) => retries),
      );
      for (const unhandled of unhandledErrors) {
        // If Vitest cannot attribute the error to a file, no file counts as passed.
        const origin = modules.filter(({ moduleId }) => moduleId === unhandled['VITEST_TEST_PATH']);
        for (const result of origin.length > 0 ? origin.map(resultOf) : results) {
          store({ ...result, failures: [...result.failures, `${result.file}: ${firstLine(unhandled)}`] });
        }
      }
    },
  };
}

const firstLine = (error: { readonly message: string } | undefined): string =>
  error?.message.split('\n', 1)[0] ?? 'did not finish';

function hasFailed(test: TestCase): boolean {
  const { state, errors = [] } = test.result();
  if (state === 'skipped') return false;
  return state !== 'passed' || errors.some(({ message }) => !retry.condition.test(message));
}

function resultOf(module: TestModule): FileResult {
  const file = module.relativeModuleId;
  const tests = [...module.children.allTests()];
  const describe = (test: TestCase): string =>
    `${file} > ${test.fullName}: ${firstLine(test.result().errors?.[0])}`;
  const hookErrors = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors());
  const failed = tests.filter(hasFailed);
  const skipped = tests.filter((test) => test.result().state === 'skipped').length;
  return {
    file,
    ms: Math.round(module.diagnostic().duration),
    passed: tests.length - failed.length - skipped,
    skipped,
    failures: [...failed.map(describe), ...hookErrors.map((error) => `${file}: ${firstLine(error)}`)],
    retries: tests.filter((test) => (test.diagnostic()?.retryCount ?? 0) > 0).map(describe),
  };
}
