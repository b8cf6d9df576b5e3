import { readFileSync } from 'node:fs';
import { inCheckout } from '../../../lab/checkout.js';

/* YAML fixtures for release trains, which upgrade many clusters in waves. */

export const trainExample = (name: string): string =>
  readFileSync(inCheckout(`docs/examples/train/${name}`), 'utf8');

/**
 * Returns a Cluster document.
 * @param extraSpec additional lines for its spec
 */
export const clusterText = (
  name: string,
  labels: Record<string, unknown> = {},
  extraSpec = '',
): string => `apiVersion: rollgate/v1
kind: Cluster
metadata: { name: ${name}, labels: ${JSON.stringify(labels)} }
spec:
  system: postgres
  settings: { user: rollgate, password: "env:PGPASSWORD" }
  nodes:
    - { id: pg-1, address: "${name}-1:5432", host: { kind: local, directory: /srv/${name}/pg-1 } }
    - { id: pg-2, address: "${name}-2:5432", host: { kind: local, directory: /srv/${name}/pg-2 } }
  ${extraSpec}
`;

/** The cluster names in the example `train.yaml`. */
export const fiveClusters = ['staging', 'orders', 'billing', 'users', 'search'];
