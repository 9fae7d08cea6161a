import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { decodePayload } from '../../etcd/wire/internal-raft-request.ts';

/**
 * Minimum interval between batches. Each batch makes the leader start a new term and persist it,
 * which delays source entries by one fsync.
 */
const BATCH_INTERVAL_MS = 250;
const MAX_BATCH = 32;
/** Fields of InternalRaftRequest. */
const HEADER = 100;
const ROLE_GRANT_PERMISSION = 1203;

/**
 * Makes client writes to a read-only standby fail immediately. A member responds to its client with
 * the result of whichever entry carries the request's ID. So each write is replaced by a request
 * with the same ID that always fails and changes nothing: granting an empty permission to an empty
 * role. etcd reports "permission not given", or "permission denied" for users other than root.
 *
 * Writes beyond MAX_BATCH per interval get no response and time out.
 */
export class WriteRejections {
  #waiting: Uint8Array[] = [];
  #lastBatchMs = Number.NEGATIVE_INFINITY;

  /** @param write the data of a proposal to reject, as classified by `classifyProposal` */
  add(write: Uint8Array): void {
    const payload = decodePayload(write, { v2Requests: true });
    if (payload.kind !== 'v3' || this.#waiting.length === MAX_BATCH) return;
    const { id, username, authRevision } = payload.header;
    const header = new Writer()
      .int64Field(1, id)
      .byteStringField(2, username)
      .uintField(3, authRevision);
    this.#waiting.push(
      new Writer()
        .bytesField(HEADER, header.finish())
        .bytesField(ROLE_GRANT_PERMISSION, EMPTY_BYTES)
        .finish(),
    );
  }

  /**
   * Removes and returns the rejections to append to the standby's log, at most once per interval.
   */
  take(nowMs: number): readonly Uint8Array[] {
    if (this.#waiting.length === 0 || nowMs - this.#lastBatchMs < BATCH_INTERVAL_MS) return [];
    this.#lastBatchMs = nowMs;
    return this.#waiting.splice(0);
  }
}
