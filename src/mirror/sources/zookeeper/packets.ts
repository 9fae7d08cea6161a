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
  // The zxid is -1 in packets that have none, such as UPTODATE in 3.5.
  const packet = { type: reader.int(), zxid: reader.safeLong(-1), data: reader.buffer() };
  // Skip the authinfo list of (scheme, id) pairs.
  for (let left = reader.count(); left > 0; left -= 1) {
    reader.buffer();
    reader.buffer();
  }
  return packet;
}

/** @param data undefined is encoded as null */
export function encodePacket(type: number, zxid: number, data?: Uint8Array): Buffer {
  return new JuteWriter().int(type).long(BigInt(zxid)).buffer(data).int(-1).finish();
}

/**
 * Encodes OBSERVERINFO. The accepted epoch is always 0: a new leader picks an epoch above all that
 * are reported to it, even by non-members (Leader.getEpochToPropose).
 */
export function observerInfo(serverId: bigint): Buffer {
  const info = new JuteWriter().long(serverId).int(PROTOCOL).long(0n).finish();
  return encodePacket(Packet.ObserverInfo, 0, info);
}

/**
 * Encodes ACKEPOCH. An epoch of -1 tells the leader not to count this acknowledgement
 * (Learner.registerWithLeader).
 */
export function ackEpoch(lastZxid: number): Buffer {
  return encodePacket(Packet.AckEpoch, lastZxid, new JuteWriter().int(-1).finish());
}

/** Formats a zxid as ZooKeeper's own tools do. */
export function hex(zxid: number | bigint): string {
  return `0x${zxid.toString(16)}`;
}
