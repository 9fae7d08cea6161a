/*
 * Started by many-keys.test.ts with a small heap. Takes one entry that deletes a very large number
 * of leased keys through the whole pipeline: from the log, through the plan for the destination,
 * into the state.
 */

import { sourceProfile } from '../../../src/apply/semantics.ts';
import { type ByteString, prefixEnd } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import type { RangeRequest } from '../../../src/etcd/client/etcd-client.ts';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import type { Entry } from '../../../src/etcd/wire/types.ts';
import { ApplyLoop, type ApplyLoopOptions } from '../../../src/mirror/pipeline/apply-loop.ts';
import {
  RaftEntries,
  type RaftEntriesOptions,
} from '../../../src/mirror/sources/raft/entries/raft-entries.ts';
import { splitOversize } from '../../../src/mirror/writer/oversize.ts';
import { planBatch } from '../../../src/mirror/writer/planner/batch.ts';
import type { EntryEffects } from '../../../src/mirror/writer/types.ts';
import type { SegmentedLog } from '../../../src/storage/log/segmented-log.ts';
import { encodeKeyRecord, encodeLeaseRecord } from '../../../src/storage/state/record-codec.ts';
import { State } from '../../../src/storage/state/state.ts';
import { attachmentKey, leaseKey } from '../../../src/storage/state/state-tables.ts';
import { checkpointWith } from '../../checkpoint/build.ts';

const [, , dir = '', keys = '0'] = process.argv;
const KEYS = Number(keys);
const KEYS_PER_LEASE = 1_000;
const LOAD_BATCH_SIZE = 10_000;
const LIMITS = txnLimits(128, 1_572_864);
const CHECKPOINT_PREFIX = '__etcd_syncer__/' as ByteString;
const CHECKPOINT = checkpointWith({
  clusterId: 5n,
  index: 1,
  term: 1,
  revision: 2,
  writer: 'before',
});
const PREFIX = '/registry/events/' as ByteString;
/** An InternalRaftRequest with a delete_range (field 5) for the prefix. */
const DELETE: Entry = {
  type: 0,
  term: 1,
  index: 2,
  data: new Writer()
    .bytesField(
      5,
      new Writer()
        .byteStringField(1, PREFIX)
        .byteStringField(2, prefixEnd(PREFIX) ?? PREFIX)
        .finish(),
    )
    .finish(),
};

const state = await openFilledState();
const loop: ApplyLoop = new ApplyLoop({
  entries: new RaftEntries({
    log: { base: { index: 0, term: 0 }, read: async () => [DELETE] } as unknown as SegmentedLog,
    state,
    profile: () => sourceProfile(['3.5.30'], 3, 2),
    resolver: { profileOf: (_, profile) => profile } as RaftEntriesOptions['resolver'],
  }),
  state,
  writer: {
    keepLeases: async () => undefined,
    revokeOrphaned: async () => undefined,
    reconcileLeases: async () => undefined,
    waitForRoom: async () => undefined,
    submit: (entry: EntryEffects) => {
      loop.stop();
      sent = send(entry);
    },
  } as unknown as ApplyLoopOptions['writer'],
  filter: new KeyFilter({
    prefixes: [],
    excludePrefixes: [],
    destPrefix: undefined,
    checkpointPrefix: CHECKPOINT_PREFIX,
  }),
  onApplied: () => undefined,
  install: {
    isDue: false,
    run: async () => undefined,
    onSkipped: () => undefined,
    compareWithState: async () => undefined,
  },
  sourceIndex: () => undefined,
});
let sent: Promise<string> | undefined;
loop.committed(2);
await loop.run(CHECKPOINT);
const summary = await sent;
await state.confirm(2, 2);
const { key, attachment } = await countRemaining();
process.stdout.write(`${summary}; left: ${key} keys, ${attachment} bindings\n`);

/** Plans the entry as the writer would, for a destination that holds the same keys. */
async function send(entry: EntryEffects): Promise<string> {
  const planned = planBatch([entry], LIMITS);
  if (planned === undefined || !('oversize' in planned))
    throw new Error('expected an oversize entry, but it fits in one batch');
  const destination = {
    client: { range: async (request: RangeRequest) => rangeFromState(request) },
    limits: LIMITS,
    checkpointKey: CHECKPOINT_PREFIX,
  };
  const parts = await splitOversize(planned.oversize, destination, { keys: true, leases: true });
  return `${planned.oversize.batch.ops.size} deletes in ${parts.length} part`;
}

function rangeFromState({ key, range_end, limit }: RangeRequest): pb.RangeResponse {
  const [start, end] = [key, range_end].map(
    bytes => Buffer.from(bytes ?? []).toString('latin1') as ByteString,
  );
  const kvs: pb.IRangeResponse['kvs'] = [];
  for (const [name] of state.confirmedReader.scanKeys(
    start as ByteString,
    end === '\0' ? undefined : end,
  )) {
    if (kvs.length === Number(limit)) break;
    kvs.push({ key: Buffer.from(name, 'latin1') });
  }
  return new pb.RangeResponse({ kvs });
}

/** Opens a state whose store holds all the keys. */
async function openFilledState(): Promise<State> {
  const opened = await State.open(dir, 5n);
  const store = await opened.openGeneration(1);
  for (let from = 0; from < KEYS; from += LOAD_BATCH_SIZE) {
    await store.load(() => {
      for (let number = from; number < Math.min(KEYS, from + LOAD_BATCH_SIZE); number += 1) {
        const lease = BigInt(1 + (number % (KEYS / KEYS_PER_LEASE)));
        const name = `${PREFIX}default/pod-${String(number).padStart(16, '0')}` as ByteString;
        const record = {
          createRevision: 2,
          modRevision: 2,
          version: 1,
          lease,
          value: Buffer.of(1),
        };
        store.key.put(name, encodeKeyRecord(record));
        store.attachment.put(attachmentKey(lease, name), Buffer.alloc(0));
        if (number < KEYS / KEYS_PER_LEASE) {
          store.lease.put(leaseKey(lease), encodeLeaseRecord({ ttl: 3_600, remainingTtl: 0 }));
        }
      }
    });
  }
  await store.commit(
    { ...store.meta, position: { index: 1, term: 1 }, revision: 2 },
    () => undefined,
  );
  await opened.switchTo(store, 1);
  return opened;
}

async function countRemaining(): Promise<{ readonly key: number; readonly attachment: number }> {
  const left = [...state.confirmedReader.scanKeys('' as ByteString, undefined)].length;
  let bound = 0;
  for (const [id] of state.confirmedReader.leases()) {
    bound += [...state.confirmedReader.scanAttachments(id)].length;
  }
  await state.close();
  return { key: left, attachment: bound };
}
