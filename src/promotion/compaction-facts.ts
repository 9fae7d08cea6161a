import * as z from 'zod';
import { KUBERNETES_KEYS } from '../client-apps/kubernetes.ts';
import { errorText } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { withTimeout } from '../base/util/pause.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { unlessDenied } from '../etcd/client/grpc-errors.ts';
import { toNumber } from '../etcd/client/int64.ts';
import type { MemberMetrics } from '../etcd/client/member-metrics.ts';
import { type CompactionFacts, enablesAutoCompaction } from './compaction.ts';

/*
 * Collects the facts for compaction.ts. Start a check before the promotion raises
 * the revision, which ends with a compaction.
 */

/** Finding a port takes several requests in turn, and the clients of a leaderless member keep it busy. */
const FIND_TIMEOUT_MS = 6_000;

/** Counts from the first port that is found, so that a member that hangs delays the result little. */
const READ_TIMEOUT_MS = 2_000;

const DEBUG_VARS = z.object({ cmdline: z.array(z.string()) });

/** A member's client port. */
export interface Port {
  readonly metrics: () => Promise<MemberMetrics>;
  readonly json: (path: string, signal: AbortSignal) => Promise<unknown>;
  readonly connect: () => EtcdClient;
}

/** Returns what the members reveal in time. Needs no leader, and never rejects. */
export async function readCompactionFacts(
  ports: readonly Promise<Port>[],
  logger: Logger,
  until: AbortSignal,
): Promise<Omit<CompactionFacts, 'isReplicated'>> {
  const startedMs = performance.now();
  const first = orAborted(Promise.any(ports), withTimeout(until, FIND_TIMEOUT_MS));
  await Promise.allSettled([first]);
  const signal = withTimeout(until, READ_TIMEOUT_MS);
  const ask = (answer: Promise<boolean | undefined>): Promise<boolean | undefined> =>
    orAborted(answer, signal).catch((error: unknown) => {
      logger.debug({ reason: errorText(error) }, 'could not check how the standby is compacted');
      return undefined;
    });
  const [isCompacted, hasKubernetes, ...flags] = await Promise.all([
    ask(first.then(readIsCompacted)),
    ask(first.then(port => readHasKubernetes(port, signal))),
    ...ports.map(each => ask(each.then(port => readAutoCompacts(port, signal)))),
  ]);
  const ms = Math.round(performance.now() - startedMs);
  logger.debug(
    { compacted: isCompacted, kubernetes: hasKubernetes, ms },
    'checked how the standby is compacted',
  );
  return { isCompacted, hasKubernetes, autoCompacts: flags.filter(flag => flag !== undefined) };
}

async function readIsCompacted(port: Port): Promise<boolean | undefined> {
  const revision = (await port.metrics()).value('etcd_debugging_mvcc_compact_revision');
  return revision === undefined ? undefined : revision > 0;
}

/** The compactor's key alone would not do: it appears only minutes after an API server has started. */
async function readHasKubernetes(port: Port, signal: AbortSignal): Promise<boolean> {
  using client = port.connect();
  client.requiresLeader = false;
  const reads = KUBERNETES_KEYS.map(key =>
    client.range({ key: Buffer.from(key), serializable: true, count_only: true }),
  );
  const found = await orAborted(Promise.all(reads.map(unlessDenied)), signal);
  return found.some(response => toNumber(response?.count) > 0);
}

async function readAutoCompacts(port: Port, signal: AbortSignal): Promise<boolean> {
  return enablesAutoCompaction(DEBUG_VARS.parse(await port.json('/debug/vars', signal)).cmdline);
}
