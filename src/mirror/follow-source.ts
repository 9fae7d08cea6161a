import { openDestinationClient } from '../config/destination-client.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { inOneHistory } from '../storage/data-dir/one-history.ts';
import { closing, type KeptState } from '../storage/data-dir/storage.ts';
import { markDiverged } from './guards/mark-diverged.ts';
import { lookAtCheckpoint } from './guards/read-checkpoint.ts';
import { refuseReversed } from './guards/refuse-reversed.ts';
import type { Lead } from './ha/contender.ts';
import { replicateOrPromote } from './or-promote.ts';
import type { CutOverQueue } from './promote/promotion-queue.ts';
import { findClusterId } from './source/find-cluster-id.ts';
import { KeptSource } from './source/kept-source.ts';
import type {
  OpenSourceOptions,
  SeatlessKind,
  SourceContext,
  SourceStream,
} from './source/source.ts';
import { judgeHistory, refusePromoted } from './writer/validate-checkpoint.ts';

/** A source whose identity is known, with the storage and the destination client that are open for it. */
export interface FollowedSource {
  readonly storage: KeptState;
  /** Client of the destination. */
  readonly client: EtcdClient;
  /** Refuses to go on when another etcd-syncer replicates the other way; see the function `refuseReversed`. */
  readonly refuseReversed: () => Promise<void>;
  readonly openSource: (context: SourceContext) => SourceStream;
  /** True when this replica already followed the source while it stood by. */
  readonly isFollowed?: boolean;
}

/** With --ha: the term in which we write. */
export interface SourceLead extends Lead<KeptSource> {
  readonly clusterId: bigint;
}

export interface FollowOptions extends OpenSourceOptions {
  readonly kind: SeatlessKind;
  readonly promotions: CutOverQueue;
  /** undefined without --ha. */
  readonly lead: SourceLead | undefined;
  readonly signal: AbortSignal;
  /** Replicates until its end. */
  readonly replicate: (source: FollowedSource, signal: AbortSignal) => Promise<void>;
}

/**
 * Replicates from a source in which we need no seat: for kinds other than raft. Errors: those of its kind, of
 * lookAtCheckpoint and of `replicate`.
 */
export async function followSource(options: FollowOptions): Promise<void> {
  const { config, environment, logger, errors, kind, lead } = options;
  const signal =
    lead === undefined ? options.signal : AbortSignal.any([options.signal, lead.signal]);
  let left = lead?.has;
  const take = (): KeptSource | undefined => {
    const had = left;
    left = undefined;
    return had;
  };
  const asked = { signal, onRetry: errors.note.bind(errors) };
  try {
    await replicateOrPromote({
      ...options,
      signal,
      clusterId: async () => lead?.clusterId ?? (await config.dataDir.clusterId()),
      gate: lead?.leadership,
      release: async () => await take()?.close(),
      replicate: async known => {
        const clusterId =
          known ?? (await findClusterId(kind.meet, config, environment, logger, asked));
        await followIn({ ...options, signal }, clusterId, take);
      },
    });
  } finally {
    await take()?.close();
  }
}

async function followIn(
  options: FollowOptions,
  clusterId: bigint,
  take: () => KeptSource | undefined,
): Promise<void> {
  const { config, environment, logger, promotions, signal } = options;
  const checkpoint = await lookAtCheckpoint(config, environment, logger, clusterId);
  if (checkpoint !== undefined) {
    refusePromoted(checkpoint);
    judgeHistory(checkpoint, { history: (await config.dataDir.history.read()) ?? 0 });
  }
  await inOneHistory(
    config.dataDir,
    () =>
      promotions.limitSeatSearch(signal, async until => {
        const source = await openKept(options, clusterId, take());
        const close = async (): Promise<void> => {
          // A standby need not wait until everything is closed here.
          if (signal.aborted) await options.lead?.resign();
          await source.close();
        };
        await closing(() => follow(options, source, until), close, logger);
      }),
    reason => markDiverged(config, environment, logger, { clusterId, reason }),
  );
}

/**
 * @param had the source that this replica had open while it stood by. If it has failed, it is opened anew, which reports
 * why
 */
async function openKept(
  options: FollowOptions,
  clusterId: bigint,
  had: KeptSource | undefined,
): Promise<KeptSource> {
  if (had?.hasFailed === false) return had;
  await had?.close();
  return await KeptSource.open(options, options.kind, clusterId);
}

async function follow(
  options: FollowOptions,
  source: KeptSource,
  signal: AbortSignal,
): Promise<void> {
  const { config, environment, logger, errors, lead, replicate } = options;
  const client = await openDestinationClient(config, environment, logger, {
    gate: lead?.leadership,
    opensAhead: true,
    onTlsTrouble: error => errors.note(error),
  });
  const ensureOneWay = async (): Promise<void> => {
    await refuseReversed(config, environment, logger);
  };
  try {
    // A promotion skips this check, since it ends this direction. With --ha it was made when the instance started.
    if (lead === undefined && !options.promotions.awaitsSeat) await ensureOneWay();
    await replicate(
      {
        storage: source.kept,
        client,
        refuseReversed: ensureOneWay,
        openSource: source.open,
        isFollowed: source.isFollowed,
      },
      signal,
    );
  } finally {
    client.close();
  }
}
