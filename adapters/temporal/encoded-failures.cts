import common = require('@temporalio/common');

/**
 * Moves the messages and stack traces of failures into payloads, so that a payload codec encodes them too.
 * This module is CommonJS because the SDK loads it with `require`. `workflow-bundle-encoded.cjs` also
 * includes it.
 */
const failureConverter = new common.DefaultFailureConverter({ encodeCommonAttributes: true });
export = { failureConverter };
