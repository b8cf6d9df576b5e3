export {
  checkCluster,
  checkFormation,
  checkGrowth,
  checkInPlaceUpgrade,
  checkMajorUpgrade,
  checkMigration,
  checkPipeline,
  checkStorageChange,
  checkMaintenance,
  checkSwitch,
  checkTarget,
  checkTrain,
} from './choose.js';
export { adapterSchema, jsonSchema } from './json-schema.js';
export type { Specs } from './document-kinds.js';
export { loadSpecs, parseSpecs } from './parse-specs.js';
export { SpecError, type SpecProblem } from './spec-error.js';
export { workflowSchema } from './workflow-schema.js';
