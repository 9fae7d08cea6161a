import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { decodePayload } from '../../etcd/wire/internal-raft-request.ts';

/** Pause between two batches: each begins a term and is written down, which delays the source's entries by an fsync. */
const BETWEEN_BATCHES_MS = 250;
const MAX_BATCH = 32;
/** Fields of InternalRaftRequest. */
const HEADER = 100;
const ROLE_GRANT_PERMISSION = 1203;

/**
 * Answers clients that write to a standby which takes no writes. A member answers its client with the outcome of whichever entry
 * has the ID of the request. So the log gets, under that ID, a request that always fails and changes nothing: no permission is
 * granted to no role. etcd calls that "permission not given", or "permission denied" for a user who is not root.
 *
 * Writes beyond MAX_BATCH in one pause get no answer, and time out.
 */
export class Refusals {
  #waiting: Uint8Array[] = [];
  #takenMs = Number.NEGATIVE_INFINITY;

  /** @param write the data of a proposal that judgeProposal has called a write */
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

  /** The entries that are due. */
  take(nowMs: number): readonly Uint8Array[] {
    if (this.#waiting.length === 0 || nowMs - this.#takenMs < BETWEEN_BATCHES_MS) return [];
    this.#takenMs = nowMs;
    return this.#waiting.splice(0);
  }
}
