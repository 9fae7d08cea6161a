import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { toSyncerError } from '../../base/errors/errors.ts';
import { type ByteString, fromByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { aligned, pause, startInBackground, withTimeout } from '../../base/util/pause.ts';
import { checkpointKey } from '../../checkpoint/checkpoint.ts';
import { renewOnce } from '../../client-apps/inherited-leases/renewer.ts';
import { destinationCluster, POLLING } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toBigInt } from '../../etcd/client/int64.ts';
import { keysUnder } from '../../etcd/client/prefix.ts';

/*
 * The roll call finds running instances through the destination alone. The caller puts an empty,
 * leased key, and an instance overwrites it with its name. Unlike a heartbeat, this writes nothing
 * to the destination during normal operation.
 */

const POLL_MS = 1_000;
/** A failed login costs the destination a password hash. */
const LOGIN_RETRY_MS = 30_000;
const MAX_CALLS = 16;
/** Allows for one poll that fails over to another endpoint. */
export const ROLL_CALL_MS = 3 * POLL_MS;

/** Returns a lease to renew at each poll. A full destination refuses the put, but not a keepalive. */
type SignOfLife = (checkpoint: ByteString) => bigint | undefined;

/**
 * Returns a unique name for `Checkpoint.writer`. In a failover, `promote` of 0.6.0 waits a minute for
 * a writer whose name does not start with "w".
 */
export function newWriterName(): string {
  return `w${randomBytes(8).toString('hex').slice(1)}`;
}

/** Starts a roll call that lasts as long as `lease`, and returns its key. */
export async function startRollCall(
  client: EtcdClient,
  checkpoint: ByteString,
  lease: bigint,
): Promise<Uint8Array> {
  const key = fromByteString((callsOf(checkpoint) + lease.toString(16)) as ByteString);
  await client.put({ key, lease });
  return key;
}

/** Answers the roll calls for this instance's source until the result is disposed of. */
export function answerRollCalls(context: Context, sign: SignOfLife): AsyncDisposable {
  return startInBackground(signal => poll(context, sign, signal));
}

/** Failures are only logged, because replication reports the destination's faults. */
async function poll(context: Context, sign: SignOfLife, signal: AbortSignal): Promise<void> {
  const { logger } = context;
  let client: EtcdClient | undefined;
  let clusterId: bigint | undefined;
  let delayMs = POLL_MS;
  while (!signal.aborted) {
    try {
      await pause(aligned(delayMs), signal);
      clusterId ??= await context.config.dataDir.clusterId();
      if (clusterId === undefined) continue;
      client ??= await destinationCluster(context).connect(POLLING);
      const key = checkpointKey(utf8ToByteString(context.config.checkpointPrefix), clusterId);
      await orAborted(answer(client, key, context), signal);
      delayMs = POLL_MS;
      const lease = sign(key);
      if (lease !== undefined)
        await renewOnce({ client, leases: new Set([lease]), logger }, withTimeout(signal, POLL_MS));
    } catch (error) {
      const { code, message: reason } = toSyncerError(error);
      if (!signal.aborted) logger.debug({ code, reason }, 'could not poll for a roll call');
      if (code === 'DEST_UNAUTHORISED') delayMs = LOGIN_RETRY_MS;
    }
  }
  client?.close();
}

async function answer(
  client: EtcdClient,
  checkpoint: ByteString,
  { config }: Context,
): Promise<void> {
  const { kvs } = await client.range({ ...keysUnder(callsOf(checkpoint)), limit: MAX_CALLS });
  const name = Buffer.from(config.instanceName ?? hostname());
  for (const { key, value, lease } of kvs ?? []) {
    if (key && !value?.length) await client.put({ key, value: name, lease: toBigInt(lease) });
  }
}

function callsOf(checkpoint: ByteString): ByteString {
  return `${checkpoint}/roll-call/` as ByteString;
}
