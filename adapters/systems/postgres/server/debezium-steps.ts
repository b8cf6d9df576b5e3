import { listed, nodeSpec } from '../../../../core/index.js';
import type { Server } from './primary.js';
import { hostPart, portPart } from '../../../util/address.js';

/*
 * rollgate has no access to a Debezium connector, so it prints the steps for the operator. Properties are in JSON, which
 * Kafka Connect accepts as a patch. https://debezium.io/documentation/reference/stable/connectors/postgresql.html
 */

type Properties = Readonly<Record<string, string>>;

const request = (method: string, path: string): string => `curl -f -X ${method} "$CONNECTOR/${path}"`;
const patch = (properties: Properties): string =>
  `${request('PATCH', 'config')} -H 'Content-Type: application/json' -d '${JSON.stringify(properties)}'`;
const inKafkaConnect = "In Kafka Connect, set CONNECTOR to the connector's URL and run:";

function addressProperties({ cluster, node }: Server): Properties {
  const { address } = nodeSpec(cluster, node);
  return { 'database.hostname': hostPart(address), 'database.port': portPart(address) };
}

/** Without heartbeats, Debezium does not confirm the changes that it filters out, so its slot may never drain. */
const common = { 'heartbeat.interval.ms': '1000', 'publication.autocreate.mode': 'disabled' };
const preparations = {
  'blue-green': { ...common, 'message.prefix.exclude.list': 'rollgate' },
  'in-place': { ...common, 'offset.mismatch.strategy': 'trust_slot' },
};

export type MajorMethod = keyof typeof preparations;

export const debeziumBeforeUpgrade = (slots: readonly string[], method: MajorMethod): string =>
  `before you start, restart Debezium (slots: ${listed(slots)}) with the following properties. ${inKafkaConnect} ${patch(preparations[method])}`;

/** The stored offset is an LSN of the other cluster, so the connector must start from the slot instead. */
export const debeziumAfterCutover = (receiver: Server): string =>
  `When the run reports that the slot is drained, stop Debezium, delete its offsets, and start it with the following properties. ${inKafkaConnect} ${[
    request('PUT', 'stop'),
    `${request('DELETE', 'offsets')} --retry 5 --retry-all-errors`,
    patch({ ...addressProperties(receiver), 'snapshot.mode': 'no_data' }),
    request('PUT', 'resume'),
  ].join(' && ')}`;

export const debeziumAfterSwitchover = (primary: Server): string =>
  `If it is Debezium, keep its offsets, and restart it with the following properties. ${inKafkaConnect} ${patch(addressProperties(primary))}`;
