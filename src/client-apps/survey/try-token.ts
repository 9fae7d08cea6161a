import { TlsSource } from '../../base/tls/tls.ts';
import { clientFilesOf } from '../../clusters/client-files.ts';
import { ownEndpoints } from '../../clusters/identity.ts';
import { connectToMember } from '../../clusters/member-client.ts';
import type { Context } from '../../config/context.ts';
import { ANONYMOUS } from '../../etcd/client/auth-token.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { readTokenKind } from './tokens.ts';

/* Finds out whether the primary's tokens work at the standby, by using one there. */

const DEADLINE_MS = 2_000;

/**
 * From worst to best. `invalid`: a member has another signing key, or no JWTs. `outdated`: its auth
 * revision is above the token's. `untried`: no member has answered.
 */
export const TOKEN_TRIALS = ['invalid', 'outdated', 'accepted', 'untried'] as const;
export type TokenTrial = (typeof TOKEN_TRIALS)[number];

/** Returns undefined unless the primary issues JWTs. A simple token could hang at the standby. */
export async function tryPrimaryToken(
  context: Context,
  primary: EtcdClient,
): Promise<TokenTrial | undefined> {
  if ((await readTokenKind(primary)) !== 'jwt') return undefined;
  const token = await primary.currentToken();
  const result = await tryAtStandby(context, primary, token);
  if (result === 'accepted') return result;
  // The token may have expired meanwhile, or users may have changed.
  await readTokenKind(primary);
  return (await primary.currentToken()) === token ? result : 'untried';
}

/** True if the standby accepts any token, as it does until it has the primary's users. */
export async function ignoresTokens(context: Context, primary: EtcdClient): Promise<boolean> {
  return (await tryAtStandby(context, primary, 'not.a.token')) === 'accepted';
}

async function tryAtStandby(
  { config, logger }: Context,
  primary: EtcdClient,
  token: string,
): Promise<TokenTrial> {
  const destEndpoints = [...(config.reversedEndpoints ?? config.destEndpoints)];
  const urls = ownEndpoints('dest', { ...config, destEndpoints })
    .filter(endpoint => !config.sourceEndpoints.includes(endpoint))
    .map(urlOf)
    // Never send a token in clear text that TLS has protected so far.
    .filter(url => url.startsWith('https:') || !urlOf(primary.endpoint).startsWith('https:'));
  using tls = await TlsSource.open(clientFilesOf('dest', config), logger);
  const results = await Promise.all(urls.map(url => tryAtMember(url, tls, token)));
  return TOKEN_TRIALS.find(each => results.includes(each)) ?? 'untried';
}

async function tryAtMember(url: string, tls: TlsSource, initialToken: string): Promise<TokenTrial> {
  using member = connectToMember(url, tls, { ...ANONYMOUS, initialToken, deadlineMs: DEADLINE_MS });
  member.requiresLeader = false;
  try {
    await member.range({ key: Uint8Array.of(1), serializable: true });
    return 'accepted';
  } catch (error) {
    if (isEtcdError(error, 'invalid auth token')) return 'invalid';
    if (isEtcdError(error, 'revision of auth store is old')) return 'outdated';
    if (isEtcdError(error, 'revision in header is old')) return 'outdated';
    return isEtcdError(error, 'permission denied') ? 'accepted' : 'untried';
  }
}
