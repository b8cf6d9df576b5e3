import { z } from 'zod';
import { Duration, Name, VersionText } from '../../spec-values.js';
import { runFields } from '../../spec.js';
import type { RunDocument } from '../document.js';

/**
 * The Zod schema for a version switch. The input is one object with `name` and the keys from the `spec`
 * section of the document.
 */
export const VersionSwitchSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document.'),
  to: VersionText.describe('The target feature level, such as "2".'),
  approval: z
    .boolean()
    .default(true)
    .describe('Whether to require approval before the feature level changes. Default: true.'),
  burnIn: Duration.default(0).describe(
    'How long all nodes must stay healthy before the feature level changes. Default: 0s.',
  ),
  ...runFields,
});
/**
 * A parsed VersionSwitch document. Defaults are applied, durations are in milliseconds, and sizes are in
 * bytes.
 */
export type VersionSwitchSpec = z.infer<typeof VersionSwitchSpec>;

export const switchDocument = {
  schema: VersionSwitchSpec,
  description:
    'Changes the feature level (the cluster-wide compatibility version) with one replicated command. Every node must support both the current and the new level.',
  collection: 'switches',
  example: 'version-switch.yaml',
} as const satisfies RunDocument<VersionSwitchSpec>;
