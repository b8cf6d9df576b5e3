import type { Codes } from '../../codes/explanation.js';

export const growthCodes = {
  JOINER_LEADS: {
    means:
      'A node that you asked to add or rebuild is accepting writes, so it may have data that no other node has.',
    help: 'Rebuild only replicas. To rebuild the primary, switch over to another node first. If the node is running an unused standalone server, stop that server.',
  },
} as const satisfies Codes;
