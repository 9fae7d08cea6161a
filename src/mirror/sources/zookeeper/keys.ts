import { type ByteString, toByteString } from '../../../base/model/bytes.ts';

/** ZooKeeper's own nodes: configuration and quotas. */
const SYSTEM = '/zookeeper' as ByteString;
/** The root's key. Snapshots use an empty path for the root, which is not a valid etcd key. */
export const ROOT = '/' as ByteString;

/**
 * The fixed revision reported for an ensemble. zxids are not etcd revisions, and no etcd client
 * holds one.
 */
export const REVISION = 1;

/**
 * The session timeout assumed when following as a client, which cannot see the real one. It is
 * Dubbo's default, and above the maximum that servers grant by default.
 */
export const ASSUMED_TIMEOUT_MS = 60_000;

/**
 * Returns the path for a prefix. A prefix always names a whole path, never part of a node's name.
 */
export function pathOf(prefix: ByteString): ByteString {
  return (prefix.replace(/\/+$/, '') || ROOT) as ByteString;
}

/** Returns true when a path is `root` or one of its descendants. */
export function isAtOrBelow(path: ByteString, root: ByteString): boolean {
  if (!path.startsWith(root)) return false;
  return root.endsWith('/') || path.length === root.length || path[root.length] === '/';
}

/** Returns the ancestors of a node, starting with the root. */
export function ancestorsOf(path: ByteString): ByteString[] {
  return [...path.matchAll(/\//g)].map(({ index }) => pathOf(path.slice(0, index) as ByteString));
}

/** The root always exists, so it is only replicated as a key while it has a value. */
export function isEmptyRoot(key: ByteString, value: Uint8Array): boolean {
  return key === ROOT && value.length === 0;
}

/** Converts a path to its key, byte for byte. */
export function keyOf(path: Buffer): ByteString {
  return path.length === 0 ? ROOT : toByteString(path);
}

/** Returns true when a key is one of ZooKeeper's own nodes, which are not replicated. */
export function isSystem(key: ByteString): boolean {
  return isAtOrBelow(key, SYSTEM);
}

/**
 * Returns the lease ID for a session or an ephemeralOwner; 0n for a persistent node or a container.
 * The highest bit is cleared: sessions of servers with an ID of 128 or more would give negative
 * lease IDs, which etcd has had bugs with.
 */
export function leaseOf(session: bigint): bigint {
  return BigInt.asUintN(63, session);
}

/** Converts a session timeout to a lease TTL in seconds. */
export function leaseTtlOf(timeoutMs: number): number {
  return Math.max(1, Math.ceil(timeoutMs / 1_000));
}
