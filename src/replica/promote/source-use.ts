import type { ClientStreams } from '../../download/database-sizes.ts';
import { quote } from '../../etcd/wire/describe.ts';
import type { DirectWrite } from '../session/direct-writes.ts';

/**
 * A direct write this recent means that a client still uses the source. An idle kube-apiserver
 * writes every 10 s.
 */
export const RECENT_WRITE_MS = 30_000;
const MAX_KEY_CHARACTERS = 80;

interface SourceUse {
  /** The last write that a client sent to the source itself. */
  readonly write: DirectWrite | undefined;
  readonly streams: ClientStreams;
  readonly forwardsWrites: boolean;
  readonly acceptLoss: boolean;
  readonly nowMs: number;
}

/** Describes the clients that still use the source. `reasons` stop a planned promotion. */
export function assessSourceUse({ write, streams, forwardsWrites, acceptLoss, nowMs }: SourceUse): {
  readonly reasons: readonly string[];
  readonly warnings: readonly string[];
} {
  const reasons: string[] = [];
  const warnings: string[] = [];
  const agoMs = nowMs - (write?.atMs ?? Number.NEGATIVE_INFINITY);
  if (agoMs < RECENT_WRITE_MS) {
    const text = `a client wrote directly to the primary ${Math.round(agoMs / 1_000)} s ago (${describeWrite(write)})`;
    const next = acceptLoss
      ? 'or its later writes will be lost'
      : `and try again ${RECENT_WRITE_MS / 1_000} s after its last write`;
    // Without forwarding this is only a warning: clients must use the source until just before
    // the promotion, and any wait is downtime.
    if (forwardsWrites) reasons.push(`${text}: move it to the standby, ${next}`);
    else warnings.push(`${text}: make sure that it has stopped`);
  }
  if (streams.isPartial) {
    warnings.push(
      'could not read /metrics from a member of the primary, so its open client streams are unknown: stop the old primary after the promotion',
    );
  }
  if (streams.keepalives > 0) {
    reasons.push(
      `clients are still renewing leases at the primary (open keepalive streams: ${streams.keepalives}), so a lock could end up with two holders: close their connections`,
    );
  } else if (streams.watches > 0) {
    warnings.push(
      `clients are still watching the old primary (open streams: ${streams.watches}) and will miss all later changes: close their connections, or stop the old primary`,
    );
  }
  return { reasons, warnings };
}

export function describeWrite(write: DirectWrite | undefined): string {
  if (write?.key === undefined) return write?.kind ?? 'unknown';
  return `key ${quote(write.key.slice(0, MAX_KEY_CHARACTERS))}`;
}
