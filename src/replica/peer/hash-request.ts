import { SyncerError } from '../../base/errors/errors.ts';
import { startTask } from '../../base/tasks.ts';
import { responsesTo, whileAdvancing } from '../../base/util/while-advancing.ts';
import { formatId, type PeerHttp, peerUrl } from '../../transport/peer-http.ts';
import type { PeerResponse } from '../../transport/types.ts';

const SILENCE_MS = 30_000;

interface HashRequest {
  /** The member's peer URL. */
  readonly url: string;
  readonly clusterId: bigint;
  /** 0 for the member's current revision. */
  readonly revision: number;
  readonly signal: AbortSignal;
}

/** Asks a member to hash its keys. It reports no progress, so this waits while it responds. */
export async function requestHash(
  http: PeerHttp,
  { url, clusterId, revision, signal }: HashRequest,
): Promise<PeerResponse> {
  using _ = startTask(`hashing the keys at ${url}`);
  const headers = { 'X-Etcd-Cluster-ID': formatId(clusterId) };
  const body = Buffer.from(JSON.stringify({ revision }));
  // Unlike /version, this path needs no lock on the database.
  const progress = responsesTo(() => http.get(peerUrl(url, '/members')));
  const stalled = (): Error => new SyncerError('PEER_UNREACHABLE', `${url} has stopped responding`);
  return await whileAdvancing({ progress, stallMs: SILENCE_MS, stalled, signal }, until =>
    http.get(peerUrl(url, '/members/hashkv'), headers, body, {
      limitMs: Number.POSITIVE_INFINITY,
      signal: until,
    }),
  );
}
