import * as z from 'zod';
import { type ByteString, EMPTY_BYTES, fromByteString } from '../../base/model/bytes.ts';
import { decodeJson, NATURAL } from '../../base/util/stored-json.ts';
import { RehearsalMarker } from '../../checkpoint/rehearsal-marker.ts';
import type { OpenedCheckpoint } from '../../checkpoint/types.ts';
import type { RehearsalStatus } from '../../status/rehearsal-status.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { BASELINE, readBaseline } from './baseline.ts';

/* The key CHECKPOINT/rehearsal describes the last rehearsal, for every instance and after it has ended. */

const FORMAT = 1;

export const REHEARSAL_RECORD = z.object({
  format: z.literal(FORMAT),
  /** The `atMs` of its promotion record. */
  started_ms: NATURAL,
  failover_ms: NATURAL.optional(),
  ended_ms: NATURAL.optional(),
  /** Present until it has ended. */
  auth: BASELINE.optional(),
});

export type RehearsalRecord = Omit<z.infer<typeof REHEARSAL_RECORD>, 'format'>;

export function rehearsalKey(checkpointKey: ByteString): ByteString {
  return `${checkpointKey}/rehearsal` as ByteString;
}

export function encodeRehearsal(record: RehearsalRecord): Uint8Array {
  return Buffer.from(JSON.stringify({ format: FORMAT, ...record }));
}

/** Returns undefined if there has been none, or a later release has written the key. */
export async function readRehearsal(
  client: Pick<EtcdClient, 'range'>,
  checkpointKey: ByteString,
): Promise<RehearsalRecord | undefined> {
  const { kvs } = await client.range({ key: fromByteString(rehearsalKey(checkpointKey)) });
  return decodeJson(REHEARSAL_RECORD, kvs[0]?.value ?? EMPTY_BYTES);
}

/**
 * Writes the record before and after a rehearsal's failover.
 *
 * @param open opens the standby to clients, and returns how many seconds they would have waited
 */
export async function recordRehearsal(
  client: EtcdClient,
  store: { readonly key: ByteString; read(): Promise<OpenedCheckpoint> },
  retry: <T>(attempt: () => Promise<T>) => Promise<T>,
  open: () => Promise<number>,
): Promise<void> {
  const key = fromByteString(rehearsalKey(store.key));
  const [checkpoint, auth] = await retry(() => Promise.all([store.read(), readBaseline(client)]));
  const started = { started_ms: checkpoint.stage.atMs, auth };
  const write = (record: RehearsalRecord): Promise<unknown> =>
    retry(() => client.put({ key, value: encodeRehearsal(record) }));
  await write(started);
  await retry(() => new RehearsalMarker(client, store.key).set(started.started_ms));
  await write({ ...started, failover_ms: Math.round(1_000 * (await open())) });
}

export function statusOf({ started_ms, failover_ms, ended_ms }: RehearsalRecord): RehearsalStatus {
  return {
    started_at: new Date(started_ms).toISOString(),
    failover_seconds: failover_ms === undefined ? undefined : failover_ms / 1_000,
    ended_at: ended_ms === undefined ? undefined : new Date(ended_ms).toISOString(),
  };
}
