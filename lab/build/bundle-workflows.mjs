// Bundles dist/workflows for the worker's sandbox, so that a worker starts without a build step of its own.
import { writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { bundleWorkflowCode } from '@temporalio/worker';

const root = fileURLToPath(new URL('../..', import.meta.url));
const inDist = (path) => fileURLToPath(new URL(`../../dist/${path}`, import.meta.url));
const quiet = { trace() {}, debug() {}, info() {}, log() {}, warn: console.warn, error: console.error };
const options = {
  workflowsPath: inDist('workflows/index.js'),
  workflowInterceptorModules: [inDist('worker/embedded/auth/workflow-interceptors.js')],
  logger: quiet,
};
const { code } = await bundleWorkflowCode(options);
await writeFile(inDist('workflow-bundle.js'), withoutRoot(code));
const failureConverterPath = inDist('adapters/temporal/encoded-failures.cjs');
const encoded = await bundleWorkflowCode({ ...options, failureConverterPath });
await writeFile(inDist('workflow-bundle-encoded.cjs'), withoutRoot(encoded.code));

/** Makes source map paths relative to the project, so that stack traces do not show the build directory. */
function withoutRoot(bundle) {
  const rootInJson = JSON.stringify(root).slice(1, -1);
  return bundle.replace(/(?<=\/\/# sourceMappingURL=data:[^,]*;base64,)\S+(?=\s*$)/, (encoded) => {
    const map = Buffer.from(encoded, 'base64').toString('utf8');
    return Buffer.from(map.replaceAll(rootInJson, '')).toString('base64');
  });
}
