import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { hasAuth } from '../../etcd/client/has-auth.ts';

/** A wider gap between the clusters' raft indexes would take too long to close, and is only reported. */
export const MAX_INDEX_GAP = 50_000_000;

/** What a login yields. It is `unknown` if auth is enabled, but the client has no password. */
export type TokenKind = 'none' | 'simple' | 'jwt' | 'unknown';

export async function readTokenKind(client: EtcdClient): Promise<TokenKind> {
  if (client.user === undefined) return (await hasAuth(client)) ? 'unknown' : 'none';
  const token = await client.currentToken();
  if (token === '') return 'none';
  return token.split('.').length === 3 ? 'jwt' : 'simple';
}
