export { checkCluster, checkPipeline, checkRun, checkTrain } from './choose.js';
export { adapterSchema, jsonSchema } from './json-schema.js';
export type { Specs } from './specs.js';
export { loadSpecs, parseSpecs } from './parse-specs.js';
export { SpecError, type SpecProblem } from './spec-error.js';
export { workflowSchema } from './workflow-schema.js';
