import { isIP, type LookupFunction } from 'node:net';
import { NameService } from './name-service.ts';
import { Resolver } from './resolver.ts';

/** The resolver of this process. Every connection gets its addresses here. */
export const resolver = new Resolver(new NameService());

/** The `lookup` option for Node.js's clients, without which they would call getaddrinfo. */
export const lookup: LookupFunction = lookupIn(addresses => addresses);

/**
 * Like `lookup`, for a name that may list all members in a fixed order. The list is rotated by a
 * random amount, or every reconnect would reach the same failed member.
 */
export const lookupRotated: LookupFunction = lookupIn(addresses => {
  const first = Math.floor(Math.random() * addresses.length);
  return [...addresses.slice(first), ...addresses.slice(0, first)];
});

/** Like `lookup`, for a caller that has chosen one of the host's addresses. */
export function lookupAt(address: string): LookupFunction {
  return (_host, options, callback) => lookup(address, options, callback);
}

function lookupIn(order: (addresses: readonly string[]) => readonly string[]): LookupFunction {
  return (host, { all }, callback) => {
    const respond = (found: readonly string[]): void => {
      const addresses = order(found);
      const [first = ''] = addresses;
      if (all === true)
        callback(
          null,
          addresses.map(address => ({ address, family: isIP(address) })),
        );
      else callback(null, first, isIP(first));
    };
    resolver.resolve(host).then(respond, error => callback(error, ''));
  };
}
