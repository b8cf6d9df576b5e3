import common = require('@temporalio/common');

/**
 * Messages and stack traces of failures become payloads, which a codec encodes. The SDK loads it by `require`, and the
 * workflows of `workflow-bundle-encoded.cjs` have it too.
 */
const failureConverter = new common.DefaultFailureConverter({ encodeCommonAttributes: true });
export = { failureConverter };
