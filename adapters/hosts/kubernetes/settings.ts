import { z } from 'zod';
import { VersionText } from '../../../core/spec.js';

export const ObjectName = z
  .string()
  .regex(
    /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/,
    'a Kubernetes name of lowercase letters, digits and hyphens',
  );

export const KubernetesHostSettings = z.strictObject({
  kind: z
    .literal('kubernetes')
    .describe('Manage a pod of a StatefulSet. The node ID must be the name of the pod.'),
  namespace: ObjectName.describe('Namespace of the StatefulSet.'),
  statefulSet: ObjectName.describe('Name of the StatefulSet, whose update strategy must be OnDelete.'),
  container: ObjectName.optional().describe(
    'Name of the container that runs the server. Default: the first container of the template.',
  ),
  writeTemplate: z
    .boolean()
    .default(false)
    .describe(
      "Whether rollgate sets the image in the StatefulSet's template. Otherwise, a run waits until Helm, Argo CD, Flux or an operator has set it. Default: false.",
    ),
  rollback: z
    .enum(['patch', 'wait'])
    .default('patch')
    .describe(
      'Without writeTemplate, whether a rollback patches the image of each pod or waits until the template is reverted. Default: patch.',
    ),
  images: z
    .record(VersionText, z.string().regex(/^[\w][\w.:/@+-]*$/, 'an image reference'))
    .default({})
    .describe(
      "Maps versions to images. Required if the tags do not contain the version. Default: the template's image with the version in its tag replaced.",
    ),
  checkCommand: z
    .array(z.string())
    .min(1)
    .optional()
    .describe(
      'Command that must exit with code 0 in a new image before any pod is replaced. Default: the server with its version option.',
    ),
});
export type KubernetesHostSettings = z.infer<typeof KubernetesHostSettings>;
