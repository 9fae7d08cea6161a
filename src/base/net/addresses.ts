import type { Socket } from 'node:net';

/** Strips the ::ffff: prefix that a dual-stack socket puts before an IPv4 address. */
export function stripIpv4Mapping(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/i, '');
}

/** The address of a connection's other end, as an operator knows it. Undefined once it is closed. */
export function remoteAddressOf({ remoteAddress }: Socket): string | undefined {
  return remoteAddress === undefined ? undefined : stripIpv4Mapping(remoteAddress);
}
