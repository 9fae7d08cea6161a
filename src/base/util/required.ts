import { SyncerError } from '../errors/errors.ts';

/** Returns a value that an earlier step must have set. Throws INTERNAL if it has not. */
export function required<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new SyncerError('INTERNAL', `${what} is missing`);
  return value;
}
