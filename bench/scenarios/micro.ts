import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { do_not_optimize, measure } from 'mitata';
import { applyEntry } from '../../src/apply/apply-entry.ts';
import { sourceProfile } from '../../src/apply/semantics.ts';
import type { ByteString } from '../../src/base/model/bytes.ts';
import type { Applied } from '../../src/base/model/changes.ts';
import { KeyFilter } from '../../src/base/model/key-filter.ts';
import { txnLimits } from '../../src/config/txn-limits.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { MsgAppParser } from '../../src/etcd/wire/msgapp-stream.ts';
import { encodeMessage, message } from '../../src/etcd/wire/raft-message.ts';
import { type Entry, EntryType, MessageType } from '../../src/etcd/wire/types.ts';
import { type Batch, planBatch } from '../../src/mirror/writer/planner/batch.ts';
import { effectsOf } from '../../src/mirror/writer/planner/effects.ts';
import { encodeTxn } from '../../src/mirror/writer/planner/encode.ts';
import { SegmentedLog } from '../../src/storage/log/segmented-log.ts';
import { State } from '../../src/storage/state/state.ts';
import { measureInCheckout } from '../in-checkout.ts';
import { benchKey, benchValue } from '../raw-client.ts';
import { rounds } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';

/** Entries per pass: a typical batch. */
const ENTRIES = 1_000;
/** The size of one socket read. */
const CHUNK_BYTES = 64 * 1024;
const CLUSTER_ID = 1n;
const CHECKPOINT = '__etcd_syncer__/1' as ByteString;
const LIMITS = txnLimits(128, 1.5 * 1024 ** 2);
const PROFILE = sourceProfile(['3.5.30'], 3, 2);
const FILTER = new KeyFilter({
  prefixes: [],
  excludePrefixes: [],
  destPrefix: undefined,
  checkpointPrefix: '__etcd_syncer__/' as ByteString,
});

export const micro: Scenario = {
  name: 'micro',
  what: `Each pipeline stage in isolation, without servers: CPU microseconds (all threads) per put, in batches of ${ENTRIES} single 128 B puts.`,
  compared: ['least_us', 'p50_us'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-bench-micro-'));
  const state = await State.open(join(dir, 'state'), CLUSTER_ID);
  const log = await SegmentedLog.open({ dir: join(dir, 'log'), clusterId: CLUSTER_ID });
  try {
    const stages = {
      'msgapp frames to entries': () => timed(() => msgAppFrame(), parseFrame),
      'log append and fsync': () => timed(() => putEntries(log.lastIndex + 1), appendTo(log)),
      'entries to outcomes': () =>
        timed(
          () => putEntries(1),
          entries => outcomes(entries, state),
        ),
      'outcomes to a batch': () => timed(() => outcomes(putEntries(1), state), planWith(state)),
      'batch to request bytes': () => {
        const batch = planWith(state)(outcomes(putEntries(1), state));
        return timed(() => batch, encodeBatch);
      },
      'state commit': () => timed(() => outcomes(putEntries(1), state), commitTo(state)),
    };
    // In a comparison, this build gets new processes too, or only its code would be warm.
    const needsProcess = options.otherBuilds.size > 0 || options.build.launcher !== undefined;
    await rounds(
      options,
      Object.entries(stages).map(([name, measure]) => ({
        name,
        isSyncer: true,
        measure: needsProcess ? ({ build }) => measureInCheckout(build, micro.name, name) : measure,
      })),
    );
  } finally {
    await log.close();
    await state.close();
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Measures `pass`, with fresh input from `prepare` for each run. */
async function timed<T>(prepare: () => T, pass: (prepared: T) => unknown): Promise<Figures> {
  const passes = function* () {
    yield {
      0: prepare,
      bench: async (prepared: T) => do_not_optimize(await pass(prepared)),
    } as unknown as () => unknown;
  };
  const { min, p50, p99 } = await measure(passes, { now: cpuNanoseconds });
  const each = (nanoseconds: number): number => nanoseconds / 1_000 / ENTRIES;
  return { least_us: each(min), p50_us: each(p50), p99_us: each(p99) };
}

/** CPU time, unlike wall time, is barely affected by other load on the machine. */
function cpuNanoseconds(): number {
  const { user, system } = process.cpuUsage();
  return 1_000 * (user + system);
}

function msgAppFrame(): Buffer {
  const entries = putEntries(1);
  const fields = { type: MessageType.App, from: 2n, to: 3n, term: 1, logTerm: 1, entries };
  const whole = encodeMessage(message(fields));
  const frame = Buffer.alloc(9 + whole.length);
  frame[0] = 2;
  frame.writeBigUInt64BE(BigInt(whole.length), 1);
  frame.set(whole, 9);
  return frame;
}

function parseFrame(frame: Buffer): number {
  let count = 0;
  const parser = new MsgAppParser(2n, 3n, {
    message: ({ entries }) => {
      count += entries.length;
    },
    linkHeartbeat: () => undefined,
  });
  for (let at = 0; at < frame.length; at += CHUNK_BYTES) {
    parser.feed(frame.subarray(at, at + CHUNK_BYTES));
  }
  return count;
}

function appendTo(log: SegmentedLog): (entries: readonly Entry[]) => Promise<void> {
  return async entries => {
    log.append(entries);
    await log.sync();
    await log.trim(log.lastIndex);
  };
}

function outcomes(entries: readonly Entry[], state: State): Applied[] {
  return entries.map(entry => applyEntry(entry, state, PROFILE));
}

function planWith(state: State): (applied: readonly Applied[]) => Batch {
  return applied => {
    const effects = applied.map((each, i) => effectsOf({ index: i, term: 1 }, each, FILTER, state));
    const result = planBatch(effects, LIMITS);
    if (result === undefined || !('batch' in result))
      throw new Error('the puts did not produce a batch');
    return result.batch;
  };
}

function encodeBatch({ ops }: Batch): Uint8Array {
  const guard = { checkpointKey: CHECKPOINT, guardVersion: 1, checkpoint: new Uint8Array(100) };
  return encodeTxn({ ...guard, ops }, LIMITS);
}

/** Rewrites the same keys in every pass, so the store's tree keeps its size. */
function commitTo(state: State): (applied: readonly Applied[]) => Promise<void> {
  return async applied => {
    for (const { changes } of applied) {
      state.advance({ index: state.resolved.index + 1, term: 1 }, changes);
    }
    await state.confirm(state.resolved.index, 0);
  };
}

/**
 * Single puts, encoded as a member proposes them (etcdserverpb.InternalRaftRequest: 4 put, 100
 * header).
 */
function putEntries(first: number): Entry[] {
  return Array.from({ length: ENTRIES }, (_, i) => {
    const index = first + i;
    const id = 0x70d1_0000_0000_0000n + BigInt(index);
    const put = new Writer().byteStringField(1, benchKey(index)).bytesField(2, benchValue(index));
    const header = new Writer(16).int64Field(1, id);
    const data = new Writer().bytesField(4, put.finish()).bytesField(100, header.finish()).finish();
    return { type: EntryType.Normal, term: 1, index, data };
  });
}
