import { isIP } from 'node:net';
import * as z from 'zod';
import type { KnownAddresses } from '../../base/net/resolver.ts';
import { jsonFormat } from './atomic-file.ts';

const STORED = z.object({
  names: z.record(z.string(), z.array(z.string().refine(address => isIP(address) !== 0))),
});

export const ADDRESSES_FORMAT = jsonFormat<KnownAddresses>(
  1,
  STORED.transform(({ names }) => names),
  // Sorted, so that a name server that rotates its answers causes no writes.
  known => {
    const sorted = Object.entries(known).map(
      ([name, addresses]) => [name, [...addresses].sort()] as const,
    );
    return { names: Object.fromEntries(sorted.sort(([a], [b]) => (a < b ? -1 : 1))) };
  },
);
