import { errorText } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { startTask } from '../base/tasks.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { pause, withTimeout } from '../base/util/pause.ts';
import { type ProgressSampler, whileAdvancing } from '../base/util/while-advancing.ts';

/* Finds the members that a promoted cluster's clients must avoid. A majority already serves. */

/** Short, because clients are waiting. */
const PING_TIMEOUT_MS = 500;
const STALLED_MS = 2_000;
const RETRY_MS = 100;
const MIN_WAIT_MS = 3_000;
const SHARE_OF_GRACE = 1 / 4;

/** An element of `not_serving` in a promotion's status. */
export interface NotServing {
  /** A mirror knows its members by their endpoints. */
  readonly name: string;
  readonly client_urls: readonly string[];
}

export interface MemberProbe {
  readonly member: NotServing;
  /** A request that a member answers even while it loads its data. */
  readonly ping: () => Promise<unknown>;
  /** True if the ping must first connect and log in, which takes several round trips. */
  readonly isUnconnected?: boolean;
  /** A linearizable read. */
  readonly read: () => Promise<unknown>;
  readonly progress: ProgressSampler;
}

export interface ServingWait {
  /** From `waitLimitMs`, if the promotion has given the members data to load. */
  readonly limitMs?: number;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * A member whose disk hangs reports that it is loading for ever, and the leases' TTLs are running. So
 * a minority gets as long again as the majority has needed, and leaves clients most of their grace.
 */
export function waitLimitMs(elapsedMs: number, graceSeconds: number): number {
  const ofGraceMs = graceSeconds > 0 ? SHARE_OF_GRACE * 1_000 * graceSeconds : elapsedMs;
  return Math.max(MIN_WAIT_MS, Math.min(elapsedMs, ofGraceMs));
}

/** Waits for the members that are catching up, but not for dead ones. Rejects only if aborted. */
export async function findNotServing(
  probes: readonly MemberProbe[],
  { limitMs = MIN_WAIT_MS, logger, signal }: ServingWait,
): Promise<readonly NotServing[]> {
  const check = async (probe: MemberProbe): Promise<readonly NotServing[]> => {
    try {
      await awaitRead(probe, withTimeout(signal, limitMs));
      return [];
    } catch (error) {
      signal.throwIfAborted();
      logger.warn({ reason: errorText(error) }, warnOfNotServing(probe.member).text);
      return [probe.member];
    }
  };
  return (await Promise.all(probes.map(check))).flat();
}

async function awaitRead(
  { member, ping, isUnconnected, read, progress }: MemberProbe,
  signal: AbortSignal,
): Promise<void> {
  await orAborted(ping(), withTimeout(signal, isUnconnected ? STALLED_MS : PING_TIMEOUT_MS));
  using _ = startTask(`waiting for member ${member.name} to catch up with the majority`);
  let lastError: unknown;
  await whileAdvancing({ progress, stallMs: STALLED_MS, signal }, async until => {
    for (; ; await pause(RETRY_MS, until)) {
      try {
        return await read();
      } catch (error) {
        lastError = error;
      }
    }
  }).catch((timeout: unknown) => Promise.reject(lastError ?? timeout));
}

export function warnOfNotServing({ name, client_urls }: NotServing): { readonly text: string } {
  const urls = client_urls.filter(url => url !== name).join(', ') || 'it';
  return {
    text: `member ${name} was not serving when the promotion ended: keep clients off ${urls} until \`etcdctl endpoint health\` succeeds there`,
  };
}
