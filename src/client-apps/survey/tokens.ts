import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { hasAuth } from '../../etcd/client/has-auth.ts';
import { toNumber } from '../../etcd/client/int64.ts';

/*
 * A simple token names the raft index of its login, and etcd waits for that index before it rejects
 * the token. A client that takes one to a cluster with a lower index hangs, instead of logging in again.
 */

/** A wider gap between the clusters' raft indexes would take too long to close, and is only reported. */
export const MAX_INDEX_GAP = 50_000_000;
/** The most entries per second with which a mirror closes that gap in the background. */
export const PADDING_RATE = 1_000;
/** A mirror's promotion closes a gap up to this one, whatever its time limit. */
export const SMALL_INDEX_GAP = 5_000;
const IN_FLIGHT = 128;

/** Without a password, only a failed login tells. etcd's own alerts count those, so they must be rare. */
const AUTH_CHECK_MS = 3_600_000;
const authChecks = new WeakMap<EtcdClient, { readonly atMs: number; readonly isOn: boolean }>();

export const TOKEN_KINDS = ['none', 'simple', 'jwt', 'unknown'] as const;
/** What a login yields. It is `unknown` if auth is enabled, but the client has no password. */
export type TokenKind = (typeof TOKEN_KINDS)[number];

export function mayBeSimple(kind: TokenKind): boolean {
  return kind === 'simple' || kind === 'unknown';
}

/** May be polled: it logs in again only if the token is no longer valid. */
export async function readTokenKind(
  client: EtcdClient,
  { isFresh = false } = {},
): Promise<TokenKind> {
  if (isFresh) authChecks.delete(client);
  if (client.user === undefined) return (await hadAuthRecently(client)) ? 'unknown' : 'none';
  // An empty transaction needs no permission, but does not reveal that auth has been enabled.
  if ((await client.currentToken()) !== '') await client.readKeys([]);
  else await unlessDenied(client.range({ key: Uint8Array.of(1), serializable: true }));
  const token = await client.currentToken();
  if (token === '') return 'none';
  return token.split('.').length === 3 ? 'jwt' : 'simple';
}

async function hadAuthRecently(client: EtcdClient): Promise<boolean> {
  const last = authChecks.get(client);
  if (last !== undefined && performance.now() - last.atMs < AUTH_CHECK_MS) return last.isOn;
  const isOn = await hasAuth(client);
  authChecks.set(client, { atMs: performance.now(), isOn });
  return isOn;
}

/** Returns undefined unless the token is a JWT. */
export function authRevisionOf(token: string): number | undefined {
  const [, payload = '', signature] = token.split('.');
  const revision = /"revision":(\d{1,15})/.exec(Buffer.from(payload, 'base64url').toString())?.[1];
  return signature === undefined || revision === undefined ? undefined : Number(revision);
}

/** Some releases show a member's status only to root. Returns undefined if /metrics is hidden too. */
export async function readRaftIndex(client: EtcdClient): Promise<number | undefined> {
  const status = await unlessDenied(client.status());
  if (status !== undefined) return toNumber(status.raftIndex);
  const metrics = await client.metrics().catch(() => undefined);
  return metrics?.value('etcd_server_proposals_committed_total');
}

/** The entries use neither revisions nor space in the database. */
export async function addRaftEntries({ bulk }: EtcdClient, count: number): Promise<void> {
  await inParallel(Array.from({ length: count }), IN_FLIGHT, () => bulk.addRaftEntry());
}
