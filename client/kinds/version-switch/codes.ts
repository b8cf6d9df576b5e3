import type { Codes } from '../../codes/explanation.js';

export const switchCodes = {
  LEVEL_DOWNGRADE: {
    means:
      'The requested feature level is lower than the active level, and the system cannot lower its feature level.',
    help: 'Specify a higher feature level. If a custom service can lower its level, implement the `lower` operation in its adapter.',
  },
  LEVELS_DIFFER: {
    means: 'The nodes report different feature levels.',
    help: 'If the feature level just changed, wait a few seconds and run the plan again. Otherwise, check the server log of the node whose level differs.',
  },
  SWITCH_BY_LAST_NODE: {
    means:
      'A `VersionSwitch` does not apply to this system, because the system raises its feature level automatically when the last node is upgraded.',
    help: 'Use a `RollingUpgrade` to a release that has the required feature level.',
  },
  NO_FEATURE_LEVELS: {
    means:
      'A `VersionSwitch` does not apply to this system, because the system has no feature level that can be changed by a command.',
    help: 'Use a `RollingUpgrade` instead. If a custom service does have feature levels, implement the `raise` operation in its adapter.',
  },
} as const satisfies Codes;
