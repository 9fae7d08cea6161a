import { readFile } from 'node:fs/promises';
import { systemCode } from '../../base/errors/errors.ts';

/** For reading the records, the stored state, probes and the HTTP port. */
const RESERVED_FILES = 256;

/**
 * How many connections fit into the limit on open files. A gateway that ran out of files could no
 * longer read the primary record.
 */
export async function connectionsWithinFileLimit(): Promise<number> {
  const limits = await readFile('/proc/self/limits', 'utf8').catch(error => {
    if (systemCode(error) === 'ENOENT') return '';
    throw error;
  });
  const files = Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  return Math.floor((files - Math.min(RESERVED_FILES, files / 2)) / 2);
}
