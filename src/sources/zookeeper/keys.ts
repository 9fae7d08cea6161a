import { type ByteString, toByteString } from '../../base/model/bytes.ts';

/** ZooKeeper's own nodes: configuration and quotas. */
const SYSTEM = '/zookeeper' as ByteString;
/** Snapshots call the root nothing, which is no key. */
export const ROOT = '/' as ByteString;

/** Stands for the revision of an ensemble, which has none that clients would know: zxids are no revisions of an etcd. */
export const REVISION = 1;

/** The timeout that is assumed for a session whose own no client can see: Dubbo's, and above the most that servers grant by default. */
export const ASSUMED_TIMEOUT_MS = 60_000;

/** The path that a prefix stands for: each is one whole path. */
export function pathOf(prefix: ByteString): ByteString {
  return (prefix.replace(/\/+$/, '') || ROOT) as ByteString;
}

/** Returns true when a path is `root` or lies below it. */
export function isBelow(path: ByteString, root: ByteString): boolean {
  if (!path.startsWith(root)) return false;
  return root.endsWith('/') || path.length === root.length || path[root.length] === '/';
}

/** The parents of a node, from the root down. */
export function pathsAbove(path: ByteString): ByteString[] {
  return [...path.matchAll(/\//g)].map(({ index }) => pathOf(path.slice(0, index) as ByteString));
}

/** The root is there from the beginning, and is a key only as long as it has a value. */
export function isEmptyRoot(key: ByteString, value: Uint8Array): boolean {
  return key === ROOT && value.length === 0;
}

/** A path is a key, byte for byte. */
export function keyOf(path: Buffer): ByteString {
  return path.length === 0 ? ROOT : toByteString(path);
}

/** Returns true when a key is one of ZooKeeper's own nodes, which are not replicated. */
export function isSystem(key: ByteString): boolean {
  return isBelow(key, SYSTEM);
}

/**
 * Returns the lease ID for a session or an ephemeralOwner; 0n for a persistent node and a container. The highest bit is
 * cleared: sessions of servers with an ID from 128 on would be negative lease IDs, which etcd has had trouble with.
 */
export function leaseOf(session: bigint): bigint {
  return BigInt.asUintN(63, session);
}

/** The seconds of a session's lease. */
export function secondsOf(timeoutMs: number): number {
  return Math.max(1, Math.ceil(timeoutMs / 1_000));
}
