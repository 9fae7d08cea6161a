import { SerialQueue } from '../../../src/base/util/serial-queue.ts';
import { EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { requestId } from '../../../src/learner/membership/request-id.ts';
import type { Outcome } from './apply.ts';
import { ANONYMOUS } from './auth/access.ts';
import { uint64 } from './database.ts';
import { etcdError } from './errors.ts';
import type { ModelMember } from './member.ts';
import { modelMessage } from './message.ts';
import { Waiters } from './waiters.ts';
import type { Input } from './wire/codec.ts';
import { RaftRequest } from './wire/raft-request.ts';

export const REQUEST_TIMEOUT_MS = 7_000;
const READ_RETRY_MS = 500;
/** --max-request-bytes. */
const MAX_REQUEST_BYTES = 1.5 * 1024 * 1024;

/** The requests that wait for raft, in one run of a member: etcdserver/v3_server.go. */
export class MemberRequests {
  hasPublished = false;
  /** Notified when the member has applied entries, or has heard from a leader. */
  readonly changed: Waiters;
  readonly #member: ModelMember;
  /** By request ID. A value is undefined while its request waits. */
  readonly #outcomes = new Map<bigint, Outcome | undefined>();
  readonly #readIndexes = new Map<bigint, number>();
  readonly #reads = new SerialQueue();
  #nextRead: Promise<boolean> | undefined;

  constructor(member: ModelMember) {
    this.#member = member;
    this.changed = new Waiters(member);
  }

  until(isDone: () => boolean, timeoutMs?: number): Promise<boolean> {
    return this.changed.until(isDone, timeoutMs);
  }

  /** Proposes an entry and waits until it is applied. Returns undefined after a timeout. */
  async submit(type: number, encode: (id: bigint) => Uint8Array): Promise<Outcome | undefined> {
    const member = this.#member;
    const [id, deadlineMs] = [requestId(member.id), member.now + REQUEST_TIMEOUT_MS];
    const data = encode(id);
    if (data.length > MAX_REQUEST_BYTES) throw etcdError('requestTooLarge');
    if (!(await this.until(() => member.hasLeader, REQUEST_TIMEOUT_MS))) return undefined;
    this.#outcomes.set(id, undefined);
    member.propose([{ type, term: 0, index: 0, data }]);
    await this.until(() => this.#outcomes.get(id) !== undefined, deadlineMs - member.now);
    const outcome = this.#outcomes.get(id);
    this.#outcomes.delete(id);
    return outcome;
  }

  submitRequest(
    request: Input<typeof RaftRequest>,
    caller = ANONYMOUS,
  ): Promise<Outcome | undefined> {
    return this.submit(EntryType.Normal, id =>
      RaftRequest.encode({ ...request, header: { id, ...caller } }),
    );
  }

  applied(outcome: Outcome): void {
    const { requestId: id } = outcome;
    if (this.#outcomes.has(id)) this.#outcomes.set(id, this.#outcomes.get(id) ?? outcome);
  }

  /** EtcdServer.publishV3. */
  async publish(): Promise<void> {
    const { id: memberId, name, clientUrl } = this.#member;
    const memberAttributes = { memberId, attributes: { name, clientUrls: [clientUrl] } };
    while (!this.hasPublished)
      this.hasPublished = (await this.submitRequest({ memberAttributes })) !== undefined;
    this.changed.notify();
  }

  /**
   * EtcdServer.linearizableReadLoop: one request is open at a time, and the reads that arrive
   * meanwhile share the next. Returns false after a timeout.
   */
  read(): Promise<boolean> {
    this.#nextRead ??= this.#reads.run(() => {
      this.#nextRead = undefined;
      return this.#awaitReadIndex();
    });
    return this.#nextRead;
  }

  async #awaitReadIndex(): Promise<boolean> {
    const member = this.#member;
    const id = requestId(member.id);
    const entries = [{ type: EntryType.Normal, term: 0, index: 0, data: uint64(id) }];
    const request = { type: MessageType.ReadIndex, to: member.id, entries };
    const isApplied = (): boolean => member.applied >= (this.#readIndexes.get(id) ?? Infinity);
    for (let waitedMs = 0; waitedMs < REQUEST_TIMEOUT_MS; waitedMs += READ_RETRY_MS) {
      if (!this.#readIndexes.has(id)) member.receive(modelMessage(member.id, 0, request));
      if (await this.until(isApplied, READ_RETRY_MS)) return true;
    }
    return false;
  }

  /** MsgReadIndexResp. */
  confirmRead({ entries, index }: Pick<Message, 'entries' | 'index'>): void {
    for (const { data } of entries)
      this.#readIndexes.set(Buffer.from(data).readBigUInt64BE(), index);
    this.changed.notify();
  }
}
