// PgBouncer whose file can be written until clients wait, and not any more then: for tests of what becomes of them.
import { z } from 'zod';
import { onMachine } from '../../../dist/lab/machines/machine.js';
import { routerMachine } from '../../../dist/lab/patroni/routers.js';
import { createRouters } from '../../../dist/registry/routers.js';

const settings = z.object({ kind: z.literal('locked'), as: z.record(z.string(), z.unknown()) });

export default {
  protocol: 1,
  routers: {
    locked: {
      settings,
      create: ({ settings: given }) => {
        const own = createRouters()({ name: 'locked', routing: settings.parse(given).as });
        const hold = async (...input) => {
          await own.hold(...input);
          await onMachine(routerMachine, 'chown root /etc/pgbouncer/databases.ini');
        };
        return { ...own, hold };
      },
    },
  },
};
