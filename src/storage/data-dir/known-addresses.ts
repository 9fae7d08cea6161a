import { isIP } from 'node:net';
import * as z from 'zod';
import type { KnownAddresses } from '../../base/net/resolver.ts';
import type { FileFormat } from './atomic-file.ts';

const STORED = z.object({
  format: z.literal(1),
  names: z.record(z.string(), z.array(z.string().refine(address => isIP(address) !== 0))),
});

export const ADDRESSES_FORMAT: FileFormat<KnownAddresses> = {
  parse: text => {
    const fields = STORED.safeParse(JSON.parse(text)).data;
    if (fields === undefined) throw new Error('it does not contain valid lists of addresses');
    return fields.names;
  },
  // Sorted, so that a name server that rotates its answers causes no writes.
  print: known => {
    const sorted = Object.entries(known).map(
      ([name, addresses]) => [name, [...addresses].sort()] as const,
    );
    const names = Object.fromEntries(sorted.sort(([a], [b]) => (a < b ? -1 : 1)));
    return `${JSON.stringify({ format: 1, names }, null, 2)}\n`;
  },
};
