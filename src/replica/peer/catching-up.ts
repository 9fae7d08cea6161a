import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { startTask } from '../../base/tasks.ts';
import { mostSettled } from '../../base/util/most-settled.ts';
import { pause } from '../../base/util/pause.ts';
import { type ProgressSampler, whileAdvancing } from '../../base/util/while-advancing.ts';
import type { MemberProbe } from '../../clusters/serving.ts';
import type { Context } from '../../config/context.ts';
import { CatchUpMeter } from '../../etcd/client/catch-up.ts';
import { formatId } from '../../transport/peer-http.ts';
import { type ClientPort, ClientPorts, type ClientPortsOptions } from './client-ports.ts';
import { openPeerClient, standbyPeerSettings } from './peer-client.ts';
import { PeerPorts } from './peer-ports.ts';

/*
 * A member acknowledges entries and snapshots once it has stored them. With a large database, it
 * serves them minutes later.
 */

const STALLED_MS = 10_000;
const RETRY_MS = 100;
/** How long to wait for the other members once a majority serves. */
const STRAGGLER_MS = 10_000;

type Cluster = ClientPortsOptions & { readonly clusterId: bigint };

/** Advances while any member does: see `CatchUpMeter`. */
export function catchUpProgress(context: Context, options: ClientPortsOptions): ProgressSampler {
  const meter = new CatchUpMeter();
  const sample = async (port: ClientPort): Promise<unknown> =>
    meter.sample(port.url, await port.metrics());
  return async () => {
    using ports = new ClientPorts(context, options);
    // A member that cannot be read shows no progress.
    await Promise.allSettled((await ports.findResponding()).map(sample));
    return meter.progress;
  };
}

/** Like `PeerPorts.awaitApplied`, for as long as the member catches up. Throws STANDBY_UNREACHABLE. */
export async function awaitServing(
  context: Context,
  cluster: Cluster,
  member: Member,
  signal: AbortSignal,
): Promise<void> {
  const name = describeMember(member);
  using _ = startTask(`waiting for ${name} to load its data and apply its log`);
  const peers = new PeerPorts(cluster.http, cluster.clusterId, context.logger);
  const progress = catchUpProgress(context, { ...cluster, members: [member] });
  let reason = 'no response';
  const stalled = (): Error =>
    new SyncerError('STANDBY_UNREACHABLE', `${name} serves no reads (${reason})`);
  await whileAdvancing({ progress, stallMs: STALLED_MS, stalled, signal }, async until => {
    for (; ; await pause(RETRY_MS, until)) {
      try {
        return await peers.awaitApplied(member);
      } catch (error) {
        reason = errorText(error);
      }
    }
  });
}

/**
 * Waits until a seeded standby's members serve clients. Returns a warning that names those that do
 * not: they may be slower than the majority, be down, or lack the source for their reads.
 */
export async function awaitSeeded(
  context: Context,
  { clusterId, real }: { readonly clusterId: bigint; readonly real: readonly Member[] },
  signal: AbortSignal,
): Promise<string | undefined> {
  using peers = await openPeerClient(standbyPeerSettings(context.config), context.logger);
  const cluster = { clusterId, members: real, http: peers.http, peerTls: peers.tls };
  const done = new AbortController();
  const until = AbortSignal.any([signal, done.signal]);
  const problems = new Map(real.map(each => [each, `${describeMember(each)} serves no reads yet`]));
  const waits = real.map(async member => {
    try {
      await awaitServing(context, cluster, member, until);
      problems.delete(member);
    } catch (error) {
      if (!until.aborted) problems.set(member, errorText(error));
      throw error;
    }
  });
  await mostSettled(waits, STRAGGLER_MS);
  done.abort();
  signal.throwIfAborted();
  if (problems.size === 0) return undefined;
  const warning = `${[...problems.values()].join('; ')}: check \`etcd-syncer status\` before you rely on the standby`;
  context.logger.warn(warning);
  return warning;
}

/** For `findNotServing`. */
export function probesOf(context: Context, cluster: Cluster): readonly MemberProbe[] {
  const peers = new PeerPorts(cluster.http, cluster.clusterId, context.logger);
  return cluster.members.map(member => ({
    member: { name: member.name || formatId(member.id), client_urls: member.clientUrls },
    ping: () => peers.listAt(member),
    read: () => peers.awaitApplied(member),
    progress: catchUpProgress(context, { ...cluster, members: [member] }),
  }));
}

function describeMember({ id, name }: Member): string {
  return `member ${name || formatId(id)}`;
}
