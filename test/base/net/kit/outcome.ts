import { systemCode } from '../../../../src/base/errors/errors.ts';
import type { Resolver } from '../../../../src/base/net/resolver.ts';

/** Returns what a connection would get: the sorted addresses, `absent` or `failed`. */
export function outcomeOf(resolver: Resolver, host: string): Promise<string> {
  return resolver.resolve(host).then(
    addresses => [...addresses].sort().join(' '),
    error => (systemCode(error) === 'ENOTFOUND' ? 'absent' : 'failed'),
  );
}
