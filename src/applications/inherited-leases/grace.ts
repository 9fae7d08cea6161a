import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { pause } from '../../base/util/pause.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { Renewer, renewOnce } from './renewer.ts';
import type { LeaseReport } from './report.ts';

/** gRPC waits up to 120 s plus 20% of jitter before it reconnects, after an attempt of up to 20 s. */
export const SUGGESTED_GRACE_SECONDS = 180;
/** After this long, gRPC's delay exceeds the 10 s that many registrations last. */
const LONG_OUTAGE_MS = 15_000;
const POLL_MS = 250;

export interface GraceOptions {
  readonly leaseGrace: number;
  readonly leaseGracePrefixes?: readonly string[] | undefined;
}

/** True if a lease with these keys, as the standby names them, gets the grace. */
export function hasGrace(options: GraceOptions, keys: Iterable<ByteString>): boolean {
  if (options.leaseGrace === 0) return false;
  const prefixes = (options.leaseGracePrefixes ?? []).map(utf8ToByteString);
  if (prefixes.length === 0) return true;
  for (const key of keys) if (prefixes.some(prefix => key.startsWith(prefix))) return true;
  return false;
}

/** True if --lease-grace-prefix names some or all of the keys under `prefix`. */
export function isNamedForGrace(options: GraceOptions, prefix: string): boolean {
  return (options.leaseGracePrefixes ?? [])
    .map(utf8ToByteString)
    .some(each => prefix.startsWith(each) || each.startsWith(prefix));
}

/** Returns what is left of a grace that began at this Unix time. A wrong clock cannot lengthen it. */
export function remainingGrace(
  { leaseGrace, leaseGracePrefixes }: GraceOptions,
  startedMs: number,
): GraceOptions {
  const elapsed = Math.max(0, Date.now() - startedMs) / 1_000;
  return { leaseGrace: elapsed < leaseGrace ? leaseGrace - elapsed : 0, leaseGracePrefixes };
}

/**
 * Returns the advice for a failover's dry run.
 *
 * @param outageMs undefined if it is not known how long the source has been down
 */
export function suggestGrace(
  { dryRun, leaseGrace }: GraceOptions & { readonly dryRun: boolean },
  outageMs = Number.POSITIVE_INFINITY,
): string[] {
  if (!dryRun || leaseGrace > 0 || outageMs < LONG_OUTAGE_MS) return [];
  return [
    `after a long outage, clients may take longer to reconnect than their leases last: to keep their registrations, add --lease-grace=${SUGGESTED_GRACE_SECONDS}, and name the registry's keys with --lease-grace-prefix so that locks still expire`,
  ];
}

/** Renews leases on behalf of owners that have not reached the promoted cluster yet. */
export class Grace implements Disposable {
  readonly #options: { client: EtcdClient; logger: Logger; leases: Set<bigint> };
  readonly #renewer: Renewer;
  readonly #endMs: number;
  #isOver = false;

  /** @param endMs by `performance.now` */
  constructor(client: EtcdClient, logger: Logger, endMs: number) {
    this.#options = { client, logger, leases: new Set() };
    this.#renewer = new Renewer({ ...this.#options, isAllowed: () => true });
    this.#endMs = endMs;
  }

  get status(): LeaseReport['lease_grace'] {
    const { size } = this.#options.leases;
    const seconds = Math.ceil((this.#endMs - performance.now()) / 1_000);
    return this.#isOver || size === 0 || seconds <= 0
      ? undefined
      : { leases: size, seconds_left: seconds };
  }

  add(id: bigint): void {
    this.#renewer.add(id);
  }

  /** Waits for the end of the grace, from which each lease has one full TTL. */
  async finish(signal: AbortSignal): Promise<void> {
    const { leases, logger } = this.#options;
    if (this.status) logger.info({ ...this.status }, 'keeping leases alive for their owners');
    while (this.status) await pause(POLL_MS, signal);
    this[Symbol.dispose]();
    await renewOnce(this.#options, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      logger.warn({ leases: leases.size, reason: errorText(error) }, 'could not renew some leases');
    });
  }

  [Symbol.dispose](): void {
    this.#isOver = true;
    this.#renewer[Symbol.dispose]();
  }
}
