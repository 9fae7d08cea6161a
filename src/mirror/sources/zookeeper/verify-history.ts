import { addAbortListener } from 'node:events';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import { epochOf } from '../../../base/model/position.ts';
import { TlsSource } from '../../../base/tls/tls.ts';
import { withTimeout } from '../../../base/util/pause.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import type { Context } from '../../../config/context.ts';
import { loadLogin, tlsFilesOf } from '../../../config/load.ts';
import { ZooKeeperClient } from './client.ts';
import { type Address, Connection } from './connection.ts';
import { PROBE_SERVER_ID } from './identify-port.ts';
import { addressesOf } from './open-zookeeper.ts';
import { ackEpoch, hex, observerInfo, Packet, readPacket } from './packets.ts';
import { resolveAll } from './resolve.ts';

const ANSWER_TIMEOUT_MS = 10_000;
const SYNC_PACKETS: readonly number[] = [Packet.Diff, Packet.Truncate, Packet.Snapshot];

/** Throws unless the ensemble answers, and has reached the checkpoint's transaction. */
export async function verifyEnsembleHistory(
  context: Context,
  { index }: Checkpoint,
  signal: AbortSignal,
): Promise<void> {
  const { config, logger } = context;
  using tls = await TlsSource.open(tlsFilesOf('source', config), logger);
  const zxid = await (config.ensemble.length > 0
    ? askAsObserver(addressesOf(config.ensemble, tls), index, signal)
    : askAsClient(context, addressesOf(config.sourceClientEndpoints, tls), signal));
  if (zxid >= index) return;
  const text = `the ensemble is at ${hex(zxid)} and lacks the standby's transaction ${hex(index)}, so it was restored or rebuilt`;
  throw new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}

async function askAsClient(
  { config, environment }: Context,
  addresses: readonly Address[],
  signal: AbortSignal,
): Promise<number> {
  const login = loadLogin('source', config, environment);
  await using client = await ZooKeeperClient.open({ addresses, login, signal });
  await client.sync();
  return client.zxid;
}

/** Only the leader listens on its quorum port, so the first answer counts. */
async function askAsObserver(
  addresses: readonly Address[],
  after: number,
  signal: AbortSignal,
): Promise<number> {
  const all = await resolveAll(addresses, signal);
  const answered = new AbortController();
  const deadline = withTimeout(AbortSignal.any([signal, answered.signal]), ANSWER_TIMEOUT_MS);
  try {
    return await Promise.any(all.map(address => askLeader(address, after, deadline)));
  } catch (error) {
    const reasons = (error as AggregateError).errors.map(each => errorText(each)).join('; ');
    throw new SyncerError('SOURCE_UNREACHABLE', `no ZooKeeper leader answers: ${reasons}`);
  } finally {
    answered.abort();
  }
}

/**
 * Begins an observer's handshake, and leaves before the data. The leader's first packet names the
 * zxid to which it would bring an observer that is at `after`.
 */
async function askLeader(address: Address, after: number, signal: AbortSignal): Promise<number> {
  const connection = await Connection.open(address, signal);
  using _ = addAbortListener(signal, () => connection.close());
  try {
    connection.send(observerInfo(PROBE_SERVER_ID));
    const leader = await connection.read(readPacket);
    if (leader.type !== Packet.LeaderInfo) throw new Error(`${connection.name} is not a leader`);
    if (epochOf(leader.zxid) < epochOf(after)) return leader.zxid;
    connection.send(ackEpoch(after));
    const { type, zxid } = await connection.read(readPacket);
    if (SYNC_PACKETS.includes(type)) return zxid;
    throw new Error(`${connection.name} sent an unexpected packet of type ${type}`);
  } finally {
    connection.close();
  }
}
