import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { MessageType } from '../../etcd/wire/types.ts';
import { Adopter } from '../virtual-members/adopter.ts';
import { Setback } from './attempts.ts';
import type { Survey } from './survey.ts';

const TIMEOUT_MS = 15_000;
const POLL_MS = 5;

/** The member that an interim leader asks to campaign, so that clients need not wait for a timeout. */
export interface Successor {
  readonly member: Member;
  readonly from: bigint;
  readonly term: number;
}

interface RemovalOptions {
  /** See `neutralResponse`. */
  readonly termLimit: number;
  readonly successor?: Successor | undefined;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Lets the real members elect a leader, and removes the virtual ones: see `Adopter.release`. */
export async function removeVirtualMembers(
  { ports, real, virtual }: Survey,
  { termLimit, successor, logger, signal }: RemovalOptions,
): Promise<readonly Member[]> {
  const { http, clusterId } = ports;
  const adopter = new Adopter({ cluster: { clusterId, real, virtual }, termLimit, http, logger });
  const timer =
    successor &&
    setInterval(() => {
      const { member, from, term } = successor;
      if (!adopter.isListeningTo(member)) return;
      clearInterval(timer);
      const type = MessageType.TimeoutNow;
      void ports.tryPost(member, raftMessage({ type, from, to: member.id, term }));
    }, POLL_MS);
  const deadline = withTimeout(signal, TIMEOUT_MS);
  try {
    return await adopter.release(deadline);
  } catch (error) {
    if (!deadline.aborted) throw error;
    throw new Setback(`the virtual members are not removed yet: ${adopter.summary}`);
  } finally {
    clearInterval(timer);
    adopter.stop();
  }
}
