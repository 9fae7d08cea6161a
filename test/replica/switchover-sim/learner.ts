import { type Entry, MessageType } from '../../../src/etcd/wire/types.ts';
import type { Direction } from './directory.ts';
import { ELECTION_TIMEOUT_MS, type ModelMember } from './member.ts';
import { type MessageFields, type ModelMessage, modelMessage } from './message.ts';
import { Port } from './port.ts';
import type { ModelProcess } from './process.ts';
import { RaftLog } from './raft-log.ts';
import type { Cluster } from './world.ts';

/** A stand-in for `SourceLink`: a raft follower that never votes. */
export class ModelLearner {
  readonly id: bigint;
  readonly port: Port;
  leader = 0n;
  term = 0;
  readonly #process: ModelProcess;
  readonly #source: Cluster;
  readonly #direction: Direction;
  #contactMs: number;

  constructor(
    process: ModelProcess,
    source: Cluster,
    id: bigint,
    direction: Direction,
    onCommitted: (index: number) => void,
  ) {
    this.id = id;
    this.#process = process;
    this.#source = source;
    this.#direction = direction;
    this.#contactMs = process.world.network.now;
    const onMessage = (message: ModelMessage): void => {
      this.#receive(message);
      onCommitted(direction.log.commit);
    };
    this.port = new Port(process.world, process, { cluster: source, id }, { onMessage });
  }

  get silentMs(): number {
    return this.#process.world.network.now - this.#contactMs;
  }

  /** The leader, if it would answer a ReadIndex request. Its commit index is the answer. */
  get confirmedLeader(): ModelMember | undefined {
    const { members } = this.#source;
    const leader = members.find(({ id }) => id === this.leader);
    if (leader?.leading === undefined || this.silentMs > 200) return undefined;
    const inTerm = members.filter(({ isUp, term }) => isUp && term === leader.term);
    const hasCommitted = leader.log.termAt(leader.log.commit) === leader.term;
    return hasCommitted && inTerm.length > members.length / 2 ? leader : undefined;
  }

  /** Returns false if the source has no leader. */
  propose(entry: Entry): boolean {
    if (this.leader === 0n || this.silentMs > ELECTION_TIMEOUT_MS) return false;
    this.#send({ type: MessageType.Prop, to: this.leader, term: 0, entries: [entry] });
    return true;
  }

  #receive(received: ModelMessage): void {
    const { type, from: to, term, index, logTerm, commit } = received;
    const { App, AppResp, Heartbeat, HeartbeatResp, Snap } = MessageType;
    if (term < this.term || !(type === App || type === Heartbeat || type === Snap)) return;
    this.term = term;
    this.leader = to;
    this.#contactMs = this.#process.world.network.now;
    const { log } = this.#direction;
    if (type === App) this.#send(log.handleAppend(received));
    else if (type === Snap) {
      if (index > log.commit) this.#direction.log = new RaftLog({ index, term: logTerm });
      this.#send({ type: AppResp, to, index: this.#direction.log.commit });
    } else if (commit <= log.commit || log.termAt(commit) === term) {
      log.commitTo(commit);
      this.#send({ type: HeartbeatResp, to });
    } else {
      // The acknowledgement may have been another process's, so have the leader compare the logs.
      this.#send({
        type: AppResp,
        to,
        reject: true,
        index: log.commit + 1,
        rejectHint: log.commit,
      });
      this.#send({ type: HeartbeatResp, to });
    }
  }

  #send(fields: MessageFields): void {
    this.port.send(modelMessage(this.id, this.term, fields));
  }
}
