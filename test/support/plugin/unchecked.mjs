// PostgreSQL without the switchover preflight checks, for testing failures that those checks would prevent.
import { z } from 'zod';

export default {
  protocol: 1,
  systems: {
    unchecked: {
      settings: z.record(z.string(), z.unknown()),
      create: ({ system }) => {
        const postgres = system('postgres');
        // A call for a single node diagnoses blocked writes, which must still work.
        const rehearse = async (cluster, candidates, ctx) =>
          candidates.length === 1 ? postgres.switchover.rehearse?.(cluster, candidates, ctx) : [];
        return { ...postgres, switchover: { ...postgres.switchover, rehearse } };
      },
    },
  },
};
