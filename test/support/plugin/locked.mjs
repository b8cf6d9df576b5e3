// A PgBouncer router whose configuration file becomes read-only once clients are paused, so that they cannot
// be routed to the new primary.
import { z } from 'zod';
import { onMachine } from '../../../dist/lab/machines/machine.js';
import { routerMachine } from '../../../dist/lab/patroni/routers.js';
import { createRouters } from '../../../dist/adapters/registry/routers.js';

const settings = z.object({ kind: z.literal('locked'), as: z.record(z.string(), z.unknown()) });

export default {
  protocol: 1,
  routers: {
    locked: {
      settings,
      create: ({ settings: given }) => {
        const router = createRouters()({ name: 'locked', routing: settings.parse(given).as });
        const hold = async (...input) => {
          await router.hold(...input);
          await onMachine(routerMachine, 'chown root /etc/pgbouncer/databases.ini');
        };
        return { ...router, hold };
      },
    },
  },
};
