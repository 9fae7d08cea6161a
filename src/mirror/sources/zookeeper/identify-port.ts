import { type SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { type Address, Connection } from './connection.ts';
import { JuteError, type JuteReader, JuteWriter } from './jute.ts';
import { encodePacket, Packet } from './packets.ts';

/*
 * Finds out which of a ZooKeeper server's ports an address is. A kind is reported only when the
 * server answers in that port's protocol: a closed connection proves nothing, because proxies and
 * servers in an election close them too.
 *
 * The probes must not affect the ensemble:
 * - ACKEPOCH is never sent. A leader sends a snapshot or a diff only after it (LearnerHandler.run).
 * - A probe announces epoch 0 and a non-member's server ID, so a new leader neither counts it nor
 *   changes its epoch.
 * - An election port reads the first eight bytes as a server ID. That of every probe is far outside
 *   the members' range, and messages of non-voters are answered without entering the election
 *   (FastLeaderElection.WorkerReceiver).
 * - Every probe has at least eight bytes. Election ports, and leaders with SASL, accept no other
 *   connection until they have read that many.
 */

/** `quorum` includes a follower's `observerMasterPort`. `quorum-sasl` is a quorum port that requires SASL. */
export type PortKind = 'quorum' | 'quorum-sasl' | 'election' | 'client';

/** The kind of a port, or the reason why it could not be identified. */
export type PortIdentity =
  | { readonly address: Address; readonly kind: PortKind }
  | {
      readonly address: Address;
      readonly kind: 'unreachable' | 'unknown';
      readonly error: SyncerError;
    };

/**
 * A "probe" sends a request in one port's protocol. It returns undefined when the answer does not
 * identify the port.
 */
type Probe = (connection: Connection) => Promise<PortKind | undefined>;

/** A leader that is still gathering its quorum does not answer until it has one. */
const ANSWER_TIMEOUT_MS = 5_000;
/** Just below the IDs of replicating instances (see serverIdOf), so that a leader does not mix up their metrics. */
export const PROBE_SERVER_ID = 0x3fff_ffffn;
const LEARNER_PROTOCOL = 0x10000;
/** The size of the shortest election notification. */
const NOTIFICATION_BYTES = 28;
/** QuorumAuth.QUORUM_AUTH_MAGIC_NUMBER. */
const SASL_MAGIC = 0x5f24_3501_3501_edccn;
const SASL_IN_PROGRESS = 0;

/**
 * An OBSERVERINFO packet that is also a valid message for an election port. That port reads the lower half of the zxid
 * as a length, and the remaining 28 bytes as a notification. A leader reads only the upper half, the epoch.
 */
const OBSERVER_INFO = encodePacket(
  Packet.ObserverInfo,
  NOTIFICATION_BYTES,
  new JuteWriter().long(PROBE_SERVER_ID).int(LEARNER_PROTOCOL).long(0n).finish(),
);
/** A SASL packet with no credentials in it. Only a server with SASL enabled answers in kind. */
const SASL_REQUEST = new JuteWriter()
  .long(SASL_MAGIC)
  .int(SASL_IN_PROGRESS)
  .text('etcd-syncer')
  .finish();
/** `srvr`, padded to the size of a quorum packet so that other ports reject it at once. */
const SRVR = Buffer.concat([Buffer.from('srvr'), Buffer.alloc(16, 0xff)]);
/**
 * The start of the reply to `srvr` from a serving server, one without a quorum, and one that has
 * disabled the command.
 */
const SRVR_ANSWER = /^(Zookeeper versio|This ZooKeeper i|srvr is not exec)/i;

const probeObserverInfo: Probe = async connection => {
  connection.send(OBSERVER_INFO);
  return await connection.read(reader => {
    const typeOrLength = reader.int();
    if (typeOrLength === Packet.LeaderInfo) return 'quorum';
    const serverState = reader.int();
    const isNotification = typeOrLength >= NOTIFICATION_BYTES && typeOrLength < 2 ** 20;
    // QuorumPeer.ServerState: LOOKING (0) to OBSERVING (3).
    if (isNotification && serverState >= 0 && serverState <= 3) return 'election';
    throw new JuteError(`unexpected reply of type ${typeOrLength}`);
  });
};

const probeSrvr: Probe = async connection => {
  connection.send(SRVR);
  const start = await connection.read(reader => {
    reader.skip(16);
    return reader.bytes.toString('latin1', reader.pos - 16, reader.pos);
  });
  return SRVR_ANSWER.test(start) ? 'client' : undefined;
};

/** After a failed login, a leader closes the connection if SASL is required, and continues if it is optional. */
const probeQuorumSasl: Probe = async connection => {
  connection.send(SASL_REQUEST);
  // DIGEST-MD5 ignores the first token and sends a challenge; it rejects the second.
  if ((await connection.read(readSaslStatus)) === SASL_IN_PROGRESS) {
    connection.send(SASL_REQUEST);
    await connection.read(readSaslStatus);
  }
  try {
    return await probeObserverInfo(connection);
  } catch (error) {
    if (error instanceof JuteError) throw error;
    return 'quorum-sasl';
  }
};

/** An election port with SASL expects the login after the server ID. */
const probeElectionSasl: Probe = async connection => {
  connection.send(Buffer.concat([OBSERVER_INFO.subarray(0, 8), SASL_REQUEST]));
  await connection.read(readSaslStatus);
  return 'election';
};

/** The probe for the expected kind comes first, so that a correct address gets only that one. */
const PROBES = {
  quorum: [probeObserverInfo, probeSrvr, probeQuorumSasl, probeElectionSasl],
  client: [probeSrvr, probeObserverInfo, probeQuorumSasl, probeElectionSasl],
} as const;

export type ExpectedPort = keyof typeof PROBES;

/** Tries one probe after another, each on its own connection. Rejects only when the signal is aborted. */
export async function identifyPort(
  address: Address,
  expected: ExpectedPort,
  signal: AbortSignal,
): Promise<PortIdentity> {
  let firstFailure: unknown;
  for (const probe of PROBES[expected]) {
    let connection: Connection;
    try {
      connection = await Connection.open(address, signal);
    } catch (error) {
      signal.throwIfAborted();
      return { address, kind: 'unreachable', error: toSyncerError(error) };
    }
    const { kind, failure, isTimedOut } = await runProbe(probe, connection, signal);
    signal.throwIfAborted();
    if (kind !== undefined) return { address, kind };
    firstFailure ??= failure;
    if (isTimedOut) break;
  }
  return { address, kind: 'unknown', error: toSyncerError(firstFailure) };
}

async function runProbe(
  probe: Probe,
  connection: Connection,
  signal: AbortSignal,
): Promise<{ kind?: PortKind; failure?: unknown; isTimedOut?: boolean }> {
  let isTimedOut = false;
  const close = (): void => connection.close();
  const timer = setTimeout(() => {
    isTimedOut = true;
    close();
  }, ANSWER_TIMEOUT_MS);
  signal.addEventListener('abort', close);
  try {
    const kind = await probe(connection);
    // After a timeout the connection was closed locally, which says nothing about the server.
    if (kind !== undefined && !isTimedOut) return { kind };
    throw new JuteError('the reply is in an unknown protocol');
  } catch (failure) {
    const timeoutError = new Error(`no answer within ${ANSWER_TIMEOUT_MS / 1_000} s`);
    return { failure: isTimedOut ? timeoutError : failure, isTimedOut };
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', close);
    close();
  }
}

function readSaslStatus(reader: JuteReader): number {
  if (reader.long() !== SASL_MAGIC) throw new JuteError('the reply is not a SASL packet');
  const status = reader.int();
  reader.buffer(); // Token.
  return status;
}
