import { readFileSync } from 'node:fs';
import { inCheckout } from '../../../lab/checkout.js';

export const trainExample = (name: string): string =>
  readFileSync(inCheckout(`docs/examples/train/${name}`), 'utf8');

/** A Cluster document. @param more further lines of its spec */
export const clusterText = (
  name: string,
  labels: Record<string, unknown> = {},
  more = '',
): string => `apiVersion: rollgate/v1
kind: Cluster
metadata: { name: ${name}, labels: ${JSON.stringify(labels)} }
spec:
  system: postgres
  settings: { user: rollgate, password: "env:PGPASSWORD" }
  nodes:
    - { id: pg-1, address: "${name}-1:5432", host: { kind: local, directory: /srv/${name}/pg-1 } }
    - { id: pg-2, address: "${name}-2:5432", host: { kind: local, directory: /srv/${name}/pg-2 } }
  ${more}
`;

/** Those of the example `train.yaml`. */
export const fiveClusters = ['staging', 'orders', 'billing', 'users', 'search'];
