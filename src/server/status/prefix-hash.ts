import { createHash } from 'node:crypto';

/**
 * Pairs between the same clusters differ in their --checkpoint-prefix. That may be named after the
 * replicated keys, which anonymous callers must not see, so the status has only this hash of it.
 */
export function checkpointPrefixHash(checkpointPrefix: string): string {
  return createHash('sha256').update(checkpointPrefix).digest('hex').slice(0, 16);
}
