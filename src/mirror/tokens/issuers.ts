import * as z from 'zod';
import {
  authRevisionOf,
  mayBeSimple,
  readRaftIndex,
  readTokenKind,
  TOKEN_KINDS,
} from '../../client-apps/survey/tokens.ts';
import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import type { TokenStatus } from '../../promotion/restarts.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { type Evidence, evidenceFile } from '../../storage/data-dir/evidence-file.ts';

/** The service leaves a gap up to this one to the promotion, and stores the indexes this precisely. */
export const INDEX_SLACK = 1_000;
const SOURCE_TIMEOUT_MS = 2_000;

const ISSUER = z.object({
  kind: z.enum(TOKEN_KINDS),
  /** The raft index, if the tokens may be simple ones. */
  index: z.number().optional(),
  /** For JWTs. */
  authRevision: z.number().optional(),
});
const ISSUERS = z.object({ sourceId: z.string(), source: ISSUER, standby: ISSUER });

/** A cluster, as far as its tokens are concerned. */
export type Issuer = z.infer<typeof ISSUER>;
export type Issuers = z.infer<typeof ISSUERS>;

export const UNKNOWN_ISSUER: Issuer = { kind: 'unknown' };

export async function readIssuer(client: EtcdClient, { isFresh = false } = {}): Promise<Issuer> {
  const kind = await readTokenKind(client, { isFresh });
  if (mayBeSimple(kind)) return { kind, index: await readRaftIndex(client) };
  return { kind, authRevision: authRevisionOf(await client.currentToken()) };
}

/** Says what becomes of the tokens of `from` at `to`. Returns undefined if clients simply log in again. */
export function compareIssuers(from: Issuer, to: Issuer): TokenStatus | undefined {
  if (from.kind === 'jwt' && to.kind === 'jwt')
    return from.authRevision === to.authRevision ? undefined : { kind: 'jwt' };
  if (!(mayBeSimple(from.kind) && mayBeSimple(to.kind))) return undefined;
  if (from.index === undefined || to.index === undefined) return { kind: 'simple' };
  return { kind: 'simple', index_gap: Math.max(0, from.index - to.index) };
}

/** Keeps what a failover can no longer ask the source. */
export function issuersFile({
  config,
  logger,
}: Pick<Context, 'config' | 'logger'>): Evidence<Issuers> {
  return evidenceFile(config.dataDir.evidence('tokenIssuers'), ISSUERS, logger);
}

/** For an undo. Nothing is added to the source's log, so the standby's tokens may hang there. */
export async function describeReturningTokens(
  context: Context,
  client: EtcdClient,
  signal: AbortSignal,
): Promise<string | false> {
  const standby = await readIssuer(client);
  if (standby.kind === 'none') return false;
  const tokens = compareIssuers(standby, (await askSource(context, signal)) ?? UNKNOWN_ISSUER);
  return (
    tokens !== undefined &&
    tokens.index_gap !== 0 &&
    'restart the clients that have logged in at the standby when they move to the primary, where their tokens can hang or fail'
  );
}

/** Returns undefined unless the source's client port responds soon. */
export async function askSource(
  context: Context,
  signal: AbortSignal,
): Promise<Issuer | undefined> {
  if (context.config.sourceEndpoints.length === 0) return undefined;
  try {
    using client = await sourceCluster(context).connect();
    return await orAborted(readIssuer(client), withTimeout(signal, SOURCE_TIMEOUT_MS));
  } catch (error) {
    signal.throwIfAborted();
    context.logger.info({ reason: errorText(error) }, 'could not ask the primary about its tokens');
    return undefined;
  }
}
