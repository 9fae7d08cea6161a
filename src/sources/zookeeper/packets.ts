import { type JuteReader, JuteWriter } from './jute.ts';

/** The types of packets between leaders and learners (Leader.java). */
export const Packet = {
  Proposal: 2,
  Ack: 3,
  Commit: 4,
  Ping: 5,
  Revalidate: 6,
  Sync: 7,
  Inform: 8,
  CommitAndActivate: 9,
  NewLeader: 10,
  UpToDate: 12,
  Diff: 13,
  Truncate: 14,
  Snapshot: 15,
  ObserverInfo: 16,
  LeaderInfo: 17,
  AckEpoch: 18,
  InformAndActivate: 19,
} as const;

/** The protocol version that a learner announces: the first with LEADERINFO and ACKEPOCH. */
const PROTOCOL = 0x10000;

export interface QuorumPacket {
  readonly type: number;
  readonly zxid: number;
  readonly data: Buffer;
}

export function readPacket(reader: JuteReader): QuorumPacket {
  // -1 where there is none: UPTODATE of 3.5.
  const packet = { type: reader.int(), zxid: reader.safe(-1), data: reader.buffer() };
  for (let left = reader.count(); left > 0; left -= 1) {
    reader.buffer();
    reader.buffer();
  }
  return packet;
}

/** @param data undefined = null */
export function encodePacket(type: number, zxid: number, data?: Uint8Array): Buffer {
  return new JuteWriter().int(type).long(BigInt(zxid)).buffer(data).int(-1).finish();
}

/**
 * How we introduce ourselves. The epoch that we have seen stays 0: a leader that is about to begin takes one above all that
 * it is told, whoever tells it (Leader.getEpochToPropose).
 */
export function observerInfo(serverId: bigint): Buffer {
  const info = new JuteWriter().long(serverId).int(PROTOCOL).long(0n).finish();
  return encodePacket(Packet.ObserverInfo, 0, info);
}

/** -1: our epoch is not to be counted when the leader settles on its own (Learner.registerWithLeader). */
export function ackEpoch(lastZxid: number): Buffer {
  return encodePacket(Packet.AckEpoch, lastZxid, new JuteWriter().int(-1).finish());
}

/** The upper half of a zxid: how many leaders there were before. */
export function epochOf(zxid: number): number {
  return Math.floor(zxid / 2 ** 32);
}

/** Formats a zxid as ZooKeeper's own tools do. */
export function hex(zxid: number | bigint): string {
  return `0x${zxid.toString(16)}`;
}
