import { createHmac, randomUUID } from 'node:crypto';
import * as z from 'zod';
import { SyncerError } from '../../base/errors/errors.ts';
import { parseBody, readJson, replyJson } from '../../base/http/reply.ts';
import { HEX_ID } from '../../base/util/stored-json.ts';
import type { HttpConfig } from '../../config/options/http.ts';
import type { RunningSyncer } from '../admin-client.ts';
import { constantTimeEqual, readToken } from '../http/admin-auth.ts';
import type { Route } from '../http/routes.ts';
import { type ClusterIds, otherClusters } from '../same-clusters.ts';

/*
 * An instance learns another's URL from the destination, which others may write to. So before a
 * command is forwarded there, its receiver proves that it already has the admin token. The proof
 * covers the receiver's own URL, so an impostor cannot obtain one from a real instance. It is given
 * only to a caller with a proof of its own, so the route does not help to guess the token offline.
 */

const PATH = '/ha/identify';
const TIMEOUT_MS = 2_000;
const CHALLENGE = z.object({ nonce: z.string().max(64), proof: z.string().default('') });
const IDENTITY = z.object({
  source: HEX_ID.optional(),
  destination: HEX_ID.optional(),
  proof: z.string().default(''),
});

type TokenConfig = Pick<HttpConfig, 'httpTokenFile'>;

export function identifyRoute(
  config: TokenConfig,
  ownUrl: string,
  clusters: () => ClusterIds | undefined,
): Route {
  return {
    method: 'POST',
    path: PATH,
    access: 'open',
    handle: async (request, response) => {
      const challenge = parseBody(CHALLENGE, await readJson(request));
      const proofs = proofsFor(config, ownUrl, challenge.nonce);
      const isTrusted = proofs && constantTimeEqual(challenge.proof, proofs.request);
      replyJson(response, {
        source: clusters()?.source?.toString(16),
        destination: clusters()?.destination?.toString(16),
        ...(isTrusted && { proof: proofs.response }),
      });
    },
  };
}

/** Throws HTTP_UNAUTHORISED or INSTANCE_OTHER_CLUSTERS unless `other` is an instance of this pair. */
export async function identify(
  config: TokenConfig,
  other: RunningSyncer,
  own: ClusterIds,
): Promise<void> {
  const nonce = randomUUID();
  const proofs = proofsFor(config, other.url, nonce);
  const body = { nonce, proof: proofs?.request };
  const response = await other.call({ method: 'POST', path: PATH, body, timeoutMs: TIMEOUT_MS });
  const identity = IDENTITY.safeParse(response).data;
  if (identity === undefined || (proofs && !constantTimeEqual(identity.proof, proofs.response))) {
    const text = `${other.url} did not prove that it has this instance's admin token: check its --http-token-file and --instance-url`;
    throw new SyncerError('HTTP_UNAUTHORISED', text);
  }
  const { source, destination } = identity;
  const isSame = mayEqual(source, own.source) && mayEqual(destination, own.destination);
  // The instances do not all learn of a switchover at the same moment.
  const isReversed = source === own.destination && destination === own.source;
  if (!isSame && !isReversed) throw otherClusters(other.url, 'it replicates other clusters');
}

function mayEqual(a: bigint | undefined, b: bigint | undefined): boolean {
  return !a || !b || a === b;
}

/** Returns undefined without a token. The instances then rely on certificates. */
function proofsFor(
  { httpTokenFile }: TokenConfig,
  url: string,
  nonce: string,
): { readonly request: string; readonly response: string } | undefined {
  if (httpTokenFile === undefined) return undefined;
  const token = readToken(httpTokenFile);
  const sign = (side: string): string =>
    createHmac('sha256', token)
      .update(JSON.stringify([side, url, nonce]))
      .digest('hex');
  return { request: sign('request'), response: sign('response') };
}
