import { describe, expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import type { Checkpoint, Promoted } from '../../../src/checkpoint/types.ts';
import {
  findDemotion,
  findDestinationFailover,
} from '../../../src/clusters/primary/destination-failover.ts';
import type { OtherPairs } from '../../../src/clusters/primary/other-pairs.ts';
import type { PrimaryRecord } from '../../../src/clusters/primary/record.ts';
import { type CheckpointFields, checkpointWith } from '../../checkpoint/build.ts';

const [A, B, OTHER, SOURCE] = [0xan, 0xbn, 0xcn, 0xdn];
const prefix = '__etcd_syncer__/' as ByteString;
const bytes = (text: string) => text as ByteString;

function checkpointOf(clusterId: bigint, fields: CheckpointFields = {}): Checkpoint {
  return checkpointWith({ clusterId, index: 5, term: 1, revision: 5, ...fields });
}

function record(primary: bigint, standby: bigint, fields: Partial<PrimaryRecord> = {}) {
  const stored = { primary, standby, epoch: 10, cause: 'promotion', isOpen: true } as const;
  return { prefix, revision: 100, record: { ...stored, ...fields } };
}

function feeder(clusterId: bigint, fields: CheckpointFields = {}, revision = 200) {
  return { prefix, revision, checkpoint: checkpointOf(clusterId, fields) };
}

function at(clusterId: bigint, found: Partial<OtherPairs>): OtherPairs {
  return { clusterId, records: [], checkpoints: [], copies: [], ...found };
}

function own(fields: CheckpointFields = { primaryEpoch: 0 }, revision = 50, createRevision = 2) {
  return { checkpoint: checkpointOf(SOURCE, fields), revision, createRevision };
}

describe('a destination failover', () => {
  const promoted = at(B, { records: [record(B, A)] });
  const copy = { key: bytes('copy'), origin: A, checkpoint: checkpointOf(SOURCE) };
  const withRecord = (fields: Partial<PrimaryRecord>) => at(B, { records: [record(B, A, fields)] });

  test.each([
    ['a record names the former destination', promoted, A, undefined],
    [
      'two records lead there',
      at(B, { records: [record(OTHER, A, { epoch: 5 }), record(B, OTHER)] }),
      A,
      undefined,
    ],
    ['a new data directory finds its checkpoint', promoted, undefined, own()],
    ['a new data directory finds a copy', { ...promoted, copies: [copy] }, undefined, undefined],
    ['the primary has moved away and back', promoted, B, own()],
    ['a write has succeeded since the record', promoted, A, own({ primaryEpoch: 0 }, 150)],
    ["an older release's checkpoint precedes the record", promoted, A, own({})],
    ['both clusters have one ID', at(B, { records: [record(B, B)] }), B, own()],
  ])('is found if %s', (_, pairs, formerId, found) => {
    expect(
      findDestinationFailover(pairs, { sourceId: SOURCE, formerId }, found)?.record.record.epoch,
    ).toBe(10);
  });

  test.each([
    ['there is no record', at(B, {}), A, own()],
    ['the record is of an unrelated pair', promoted, OTHER, own()],
    ['a restore has changed the ID', { ...promoted, clusterId: OTHER }, B, own()],
    ['the record is closed', withRecord({ isOpen: false }), A, own()],
    ['the cluster is a standby again', { ...promoted, checkpoints: [feeder(A)] }, A, undefined],
    [
      'a later record names another',
      at(B, { records: [record(B, A), record(OTHER, B, { epoch: 11 })] }),
      A,
      own(),
    ],
    ['it has been followed', promoted, A, own({ primaryEpoch: 10 })],
    ['an older release has written since', promoted, B, own({}, 150)],
    ['the checkpoint was deleted afterwards', promoted, B, undefined],
    ['a new pair starts there', promoted, undefined, undefined],
  ])('is not found if %s', (_, pairs, formerId, found) => {
    expect(findDestinationFailover(pairs, { sourceId: SOURCE, formerId }, found)).toBeUndefined();
  });

  test("prefers a copy to the checkpoint from this cluster's earlier time as the primary", () => {
    const later = { ...copy, checkpoint: checkpointOf(SOURCE, { primaryEpoch: 7 }) };
    const ids = { sourceId: SOURCE, formerId: A };
    expect(
      findDestinationFailover({ ...promoted, copies: [later] }, ids, own())?.lastCheckpoint,
    ).toBe(later.checkpoint);
  });

  const MERGE = { keepsForeign: true };
  const PROMOTED = { stage: { kind: 'promoted' } as Promoted };
  test.each<[string, boolean, CheckpointFields, CheckpointFields?]>([
    ['the successor has none', true, {}],
    [
      "the successor's is from its earlier time as the primary",
      true,
      { ...MERGE, primaryEpoch: 7 },
      {},
    ],
    ['the failover has lost a promotion', true, PROMOTED, {}],
    ['the failover has lost a merge', true, MERGE, {}],
    ['it has lost a resync and a promotion', true, { ...PROMOTED, history: 3, index: 1 }, {}],
    ['a later prune has ended the merge', false, MERGE, { index: 6 }],
    ['the promotion has been undone since', false, PROMOTED, { index: 6 }],
    ['the copier has been promoted since', false, MERGE, PROMOTED],
    ['a later destination has pruned', false, MERGE, { primaryEpoch: 7 }],
  ])("if %s, the data directory's decisions count: %s", (_, isLater, local, stored?) => {
    const remembered = checkpointOf(SOURCE, local);
    const copies = stored ? [{ ...copy, checkpoint: checkpointOf(SOURCE, stored) }] : [];
    const copier = { sourceId: SOURCE, formerId: A, remembered };
    const found = findDestinationFailover({ ...promoted, copies }, copier, undefined);
    const { policy, stage } = isLater ? remembered : checkpointOf(SOURCE, stored);
    expect(found?.lastCheckpoint).toMatchObject({ policy, stage });
    expect(found?.isOnlyLocal).toBe(stored === undefined);
  });

  test("takes the position from the new primary's checkpoint, even if that is the earlier one", () => {
    const remembered = checkpointOf(SOURCE, { ...MERGE, primaryEpoch: 7, history: 3, index: 9 });
    const found = findDestinationFailover(
      promoted,
      { sourceId: SOURCE, formerId: A, remembered },
      own(),
    );
    expect(found?.lastCheckpoint).toMatchObject({
      index: 5,
      policy: { ...MERGE, history: undefined },
    });
  });

  test('does not recreate a deleted checkpoint from the data directory', () => {
    const copier = { sourceId: SOURCE, formerId: B, remembered: checkpointOf(SOURCE) };
    expect(findDestinationFailover(promoted, copier, undefined)).toBeUndefined();
  });
});

describe('a demotion', () => {
  const filter = new KeyFilter({
    prefixes: [bytes('/dubbo')],
    excludePrefixes: [],
    destPrefix: undefined,
    checkpointPrefix: prefix,
  });
  const records = [record(B, A, { isAtStandby: true })];
  const filtered = (text: string) => ({
    filter: 'hash',
    prefix: bytes(text),
    followsFailback: true,
  });

  test.each([
    ['a record', { records }, false],
    ['a failback', { checkpoints: [feeder(B, { followsFailback: true })] }, true],
    ['an undo', { records, checkpoints: [feeder(B)] }, true],
    [
      'the failback of its prefix',
      { records, checkpoints: [feeder(B, filtered('/dubbo/'))] },
      false,
    ],
  ])('is shown by %s', (_, found, isStandby) => {
    expect(findDemotion(at(A, found), own(), filter)).toEqual({ primary: B, isStandby });
  });

  test.each([
    ['another source', { checkpoints: [feeder(B)] }, own()],
    ["a migration's undo", { records, checkpoints: [feeder(B, { source: 'zookeeper' })] }, own()],
    [
      'the failback of another prefix',
      { records, checkpoints: [feeder(B, filtered('/shop/'))] },
      own(),
    ],
    [
      'a pair that ended earlier',
      { records, checkpoints: [feeder(B, { followsFailback: true })] },
      own({}, 400, 300),
    ],
  ])('is not shown by %s', (_, found, checkpoint) => {
    expect(findDemotion(at(A, found), checkpoint, filter)).toBeUndefined();
  });
});
