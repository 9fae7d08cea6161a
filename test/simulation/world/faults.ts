import { FAILURES, type Failure } from '../machine/network.ts';

/* Decides what the sweep injects at a call. It leaves out a fault that another case already stands for. */

/** Each happens just before the call, which then proceeds. */
export const EVENTS = [
  'write-at-primary',
  'write-at-standby',
  'primary-lost',
  'standby-lost',
] as const;
export type Event = (typeof EVENTS)[number];
export type Fault = Failure | Event;
export type Role = 'primary' | 'standby';

/** A request or a file operation, as `Network.failureOf` names it. */
export interface Call {
  /** The machine and its command. */
  readonly process: string;
  readonly name: string;
  /** A path, or an address and a path. */
  readonly target: string;
  /** The role of the cluster to which a request goes. */
  readonly cluster: Role | undefined;
}

/** Calls that a process repeats, such as polls and heartbeats, get faults only this often. */
const REPETITIONS = 2;

/**
 * A file operation that is not listed changes nothing. A sync differs from the write before it only
 * after a power failure, so the two share the failures.
 */
const FILE_FAILURES: Readonly<Record<string, readonly Failure[]>> = {
  write: ['refusal', 'lost-response', 'kill'],
  sync: ['refusal', 'timeout'],
  rename: FAILURES,
  remove: FAILURES,
  commit: FAILURES,
};
const TEMPORARY_FILE = /\.tmp$|\/(\.etcd-syncer-preflight|sort-|receiving-)[^/]*$/;
/** These files only inform the status, or spare a request. */
const NOTE =
  /\/(last-run|last-error|source-versions|token-issuers|member-names|old-source-contact)\.\w+$/;
/** These are renamed as replication proceeds, or as a directory is cleared. */
const ROUTINE_FILE = /\/(UNSYNCED|former\/.*|(last-checkpoint|cluster-ids|standing)\.json)$/;

const CHANGING_REQUEST =
  /KV\/(Txn|Put|DeleteRange|Compact)$|Member(Add|Remove|Update|Promote)$|\/Alarm$|\/Lease(Grant|Revoke)$|Auth\/\w+(Add|Delete|Grant\w+|Revoke\w+|Password|able)$|\/raft\/snapshot$|^local:0\/v1\/(?!http-listen|.*check)/;
/** These leave a server as it was, so a lost response is like a timeout. */
const READING_REQUEST =
  /\/(Range|Status|Hash|HashKV|MemberList|LeaseLeases|LeaseTimeToLive|Authenticate|AuthStatus|UserList|UserGet|RoleList|RoleGet)$|\/(members|members\/hashkv|metrics|version|status|http-listen|v2\/keys\/|downgrade\/enabled|debug\/vars)$/;
const READS_STORE = /^store\/(list|read)\//;
const OF_ARCHIVE = /^store\/|\/archive|\/watch-log\//;
/** The response to these depends on the keys. */
const READS_KEYS = /\/(Range|Status|HashKV|Snapshot|Watch)$/;

export function nameOf({ process, name, target }: Call): string {
  return `${process}: ${name} ${target}`;
}

/** True for a call that takes an operation forward: it changes a cluster, or records a decision. */
export function isStep({ name, target }: Call): boolean {
  if (name === 'request') return CHANGING_REQUEST.test(target);
  return name === 'rename' && !NOTE.test(target) && !ROUTINE_FILE.test(target);
}

/** True for a request to the store, or an operation on a file that only an archive needs. */
export function isOfArchive({ target }: Call): boolean {
  return OF_ARCHIVE.test(target);
}

/** After a call that changes nothing, a kill leaves what it does at the next change. */
export function failuresAt({ name, target }: Call): readonly Failure[] {
  const isRead = READING_REQUEST.test(target) || READS_STORE.test(target);
  if (name === 'request') return isRead ? ['refusal', 'timeout'] : FAILURES;
  // The same code handles each call that prepares a temporary file.
  if (TEMPORARY_FILE.test(target)) return name === 'write' ? ['refusal'] : [];
  return (NOTE.test(target) ? undefined : FILE_FAILURES[name]) ?? ['refusal'];
}

/**
 * A write makes a difference only to the next call that reads or changes that cluster, and the loss
 * of a site only to the next step.
 *
 * @param actsThroughRaft true if the program also changes clusters by raft messages, which are not calls
 */
export function eventsAt(call: Call, actsThroughRaft: boolean): readonly Event[] {
  const { cluster, target } = call;
  if (!isStep(call)) return cluster && READS_KEYS.test(target) ? [`write-at-${cluster}`] : [];
  if (cluster === undefined) return actsThroughRaft ? EVENTS : ['primary-lost', 'standby-lost'];
  // A change to a cluster is lost with its site.
  return [`write-at-${cluster}`, cluster === 'primary' ? 'standby-lost' : 'primary-lost'];
}

/** Tells a call that continues a loop from one that does something new. */
export class Repetitions {
  readonly #counts = new Map<string, number>();
  /** How many different steps each process has taken. */
  readonly #steps = new Map<string, Set<string>>();

  /** Counts a call, and returns true if it has been made too often. */
  exceeds(call: Call): boolean {
    const { process, name, target } = call;
    const steps = this.#steps.getOrInsert(process, new Set());
    if (isStep(call) && !target.includes('KV/')) steps.add(target);
    // Nearly all work on keys is a Range or a Txn, so these count again after each new step.
    const key = `${process} ${name} ${target} ${target.includes('KV/') ? steps.size : ''}`;
    const count = (this.#counts.get(key) ?? 0) + 1;
    this.#counts.set(key, count);
    return count > REPETITIONS;
  }
}
