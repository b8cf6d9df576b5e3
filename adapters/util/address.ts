/** An IPv6 address keeps its brackets. */
export const hostPart = (address: string): string => address.slice(0, address.lastIndexOf(':'));

export const portPart = (address: string): string => address.slice(address.lastIndexOf(':') + 1);

/** An IPv6 address loses its brackets. */
export const splitAddress = (address: string): [host: string, port: string] => [
  hostPart(address).replace(/^\[|\]$/g, ''),
  portPart(address),
];
