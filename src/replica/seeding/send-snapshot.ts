import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import type { RateLimiter } from '../../base/util/rate-limiter.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import { readDatabase, type WrittenDatabase } from '../../etcd/bbolt/patched-database.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { MessageType } from '../../etcd/wire/types.ts';
import { type PeerHttp, peerErrorCode, peerUrl } from '../../transport/peer-http.ts';
import type { PeerMember } from '../../transport/types.ts';

export type SnapshotPermit = Permit<'seeding' | 'watch-reset'>;

export interface SnapshotToSend {
  readonly to: PeerMember;
  readonly from: bigint;
  /** The leader's term, not the entry's. */
  readonly term: number;
  readonly position: Position;
  readonly members: readonly Member[];
  /** The v2 store, as JSON. */
  readonly store: string;
  readonly database: WrittenDatabase;
  readonly limiter?: RateLimiter | undefined;
  /** Called with the number of database bytes sent so far. */
  readonly onProgress: (bytes: number) => void;
}

/**
 * Sends a MsgSnap and its database to a member (etcd rafthttp/snapshot_sender.go). The body is a
 * u64 length, the message, and the database. Resolves once the member has stored the file and
 * passed the message to raft. Throws PEER_UNREACHABLE or another connection error.
 */
export async function sendSnapshot(
  _: SnapshotPermit,
  http: PeerHttp,
  headers: Record<string, string>,
  snapshot: SnapshotToSend,
  signal: AbortSignal,
): Promise<void> {
  const { to, database, limiter, onProgress } = snapshot;
  const message = encodeSnapshotMessage(snapshot);
  const lengthPrefix = Buffer.alloc(8);
  lengthPrefix.writeUInt32BE(message.length, 4);
  const url = peerUrl(await http.urlOf(to), '/raft/snapshot');
  const body = async function* (): AsyncGenerator<Uint8Array> {
    yield lengthPrefix;
    yield message;
    let sent = 0;
    const chunks = readDatabase(database);
    for await (const chunk of limiter?.throttle(chunks, signal) ?? chunks) {
      yield chunk;
      sent += chunk.length;
      onProgress(sent);
    }
  };
  const length = lengthPrefix.length + message.length + database.bytes;
  const { status, body: responseBody } = await http.upload(url, headers, body(), length, signal);
  if (status === 204) return;
  const text = responseBody.toString('utf8').trim().slice(0, 200);
  throw new SyncerError(peerErrorCode(status, text), `${url} returned status ${status}: ${text}`);
}

/** Encodes the MsgSnap. Every etcd version accepts it with the zero fields omitted. */
function encodeSnapshotMessage(snapshot: SnapshotToSend): Uint8Array {
  const { from, to, term, position, members, store } = snapshot;
  const confState = new Writer();
  // ConfState { 1 voters, 2 learners, 5 auto_leave }
  for (const { id, isLearner } of members) confState.int64Field(isLearner ? 2 : 1, id);
  confState.boolField(5, false);
  const metadata = new Writer()
    .bytesField(1, confState.finish())
    .uintField(2, position.index)
    .uintField(3, position.term)
    .finish();
  const data = Buffer.from(store);
  const inner = new Writer(data.length + 256).bytesField(1, data).bytesField(2, metadata).finish();
  return new Writer(inner.length + 64)
    .uintField(1, MessageType.Snap)
    .int64Field(2, to.id)
    .int64Field(3, from)
    .uintField(4, term)
    .bytesField(9, inner)
    .finish();
}
