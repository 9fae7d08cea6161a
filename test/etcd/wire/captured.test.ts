// @module-tag ci

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeConfChange, encodeConfChange } from '../../../src/etcd/wire/conf-change.ts';
import { Reader, Writer } from '../../../src/etcd/wire/cursor.ts';
import { decodeEntry, encodeEntry, entrySize } from '../../../src/etcd/wire/entry.ts';
import { decodePayload } from '../../../src/etcd/wire/internal-raft-request.ts';
import { MESSAGE_LINK_HEARTBEAT } from '../../../src/etcd/wire/message-stream.ts';
import { decodeMessage, encodeMessage } from '../../../src/etcd/wire/raft-message.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { parseMembers } from '../../../src/transport/parse-members.ts';
import { CAPTURES, type Capture, isStream, loadCaptures, parseStream } from './captures.ts';
import { describeItems } from './describe-items.ts';
import {
  canonicalConfChange,
  canonicalEntry,
  canonicalMessage,
  type Item,
  referenceMessageStream,
  referenceMsgAppStream,
  referencePayload,
} from './reference-decoder.ts';

const captures = loadCaptures();
const streams = captures.flatMap(capture =>
  capture.files
    .filter(isStream)
    .map(file => ({ name: `${capture.line} ${file.file}`, capture, file })),
);
const snapshots = captures.flatMap(({ line, files }) =>
  files.filter(({ kind }) => kind === 'snapshot').map(({ bytes }) => ({ line, bytes })),
);

/** Converts slices of the input to plain arrays, so that equality depends only on the bytes. */
function plain<T>(value: T): T {
  return structuredClone(value);
}

function isMessage(item: Item): item is Message {
  return item !== 'link-heartbeat';
}

/** Returns every entry of one type in the appends of a capture. */
function entriesOf({ files, learnerId }: Capture, entryType: number): Entry[] {
  return files
    .filter(isStream)
    .flatMap(file => parseStream(file, learnerId, [file.bytes]))
    .filter(isMessage)
    .filter(({ type }) => type === MessageType.App)
    .flatMap(({ entries }) => entries)
    .filter(({ type }) => type === entryType);
}

describe.each(streams)('$name', ({ capture: { line, learnerId }, file }) => {
  const { bytes, kind, from } = file;
  const reference =
    kind === 'msgapp'
      ? referenceMsgAppStream(bytes, from, learnerId)
      : { ...referenceMessageStream(bytes), entries: [] };
  const bodies = 'messages' in reference ? reference.messages : reference.bodies;

  test('parses to the same messages as the reference decoder', () => {
    expect(reference.items.length).toBeGreaterThan(0);
    expect(plain(parseStream(file, learnerId, [bytes]))).toEqual(reference.items);
  });

  test('parses the same when fed one byte at a time', () => {
    const single = Array.from(bytes, byte => Uint8Array.of(byte));
    expect(plain(parseStream(file, learnerId, single))).toEqual(reference.items);
  });

  test('parses the same however it is split into chunks', async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(bytes.length), { maxLength: 30 }), cuts => {
        const at = [0, ...cuts.sort((a, b) => a - b), bytes.length];
        const chunks = at.slice(1).map((end, i) => Uint8Array.from(bytes.subarray(at[i], end)));
        expect(plain(parseStream(file, learnerId, chunks))).toEqual(reference.items);
      }),
      { numRuns: 20 },
    );
  });

  test('re-encodes messages with the same fields', () => {
    for (const body of bodies) {
      const reencoded = encodeMessage(decodeMessage(new Reader(body)));
      const withoutSnapshot = { ...decodeMessage(new Reader(body)) };
      delete withoutSnapshot.snapshot;
      expect(plain(decodeMessage(new Reader(reencoded)))).toEqual(plain(withoutSnapshot));
      expect(canonicalMessage(reencoded)).toEqual(canonicalMessage(body));
    }
  });

  test('re-encodes entries byte for byte', () => {
    const writer = new Writer();
    for (const body of reference.entries) {
      const entry = decodeEntry(new Reader(body));
      writer.reset();
      encodeEntry(writer, entry);
      const reencoded = writer.finish();
      expect(reencoded.length).toBe(entrySize(entry));
      expect(canonicalEntry(reencoded)).toEqual(canonicalEntry(body));
      // Up to 3.6, members write zero fields, as this encoder does. Later versions omit them.
      if (line !== '3.7') expect(Buffer.from(reencoded)).toEqual(Buffer.from(body));
    }
  });
});

describe.each(captures)('$line', capture => {
  const { line, version, files, v2Requests, learnerId, names } = capture;

  test('every entry decodes to the same request as with the reference decoder', () => {
    for (const { data } of entriesOf(capture, EntryType.Normal)) {
      expect(plain(decodePayload(data, { v2Requests }))).toEqual(
        referencePayload(data, v2Requests),
      );
    }
  });

  test('conf changes survive re-encoding', () => {
    const changes = entriesOf(capture, EntryType.ConfChange);
    expect(changes.length).toBeGreaterThanOrEqual(8);
    for (const { data } of changes) {
      const reencoded = encodeConfChange(decodeConfChange(data));
      if (line === '3.7') expect(canonicalConfChange(reencoded)).toEqual(canonicalConfChange(data));
      else expect(Buffer.from(reencoded)).toEqual(Buffer.from(data));
    }
  });

  test('the capture covers every expected request kind and message type', () => {
    const kinds = new Set<string>(
      entriesOf(capture, EntryType.Normal).map(({ data }) => {
        const payload = decodePayload(data, { v2Requests });
        return payload.kind === 'v3' ? payload.request.kind : payload.kind;
      }),
    );
    const expectedKinds = [
      'empty',
      'put',
      'delete-range',
      'txn',
      'compaction',
      'alarm',
      'lease-grant',
      'lease-revoke',
      'lease-checkpoint',
      'auth-enable',
      'auth-disable',
      'user-add',
      'user-delete',
      'user-change-password',
      'user-grant-role',
      'user-revoke-role',
      'role-add',
      'role-delete',
      'role-grant-permission',
      'role-revoke-permission',
    ];
    expect(expectedKinds.filter(kind => !kinds.has(kind))).toEqual([]);
    const types = new Set(
      files
        .filter(isStream)
        .flatMap(file => parseStream(file, learnerId, [file.bytes]))
        .filter(isMessage)
        .map(({ type }) => type),
    );
    const { App, Heartbeat, ReadIndexResp, TimeoutNow, Vote } = MessageType;
    for (const type of [App, Heartbeat, ReadIndexResp, TimeoutNow, Vote])
      expect(types).toContain(type);
  });

  test("the link heartbeat on a message stream equals etcd's, except for zero fields", () => {
    const heartbeats = files
      .filter(({ kind }) => kind === 'message')
      .flatMap(({ bytes }) => referenceMessageStream(bytes))
      .flatMap(({ items, bodies }) => bodies.filter((_, i) => items[i] === 'link-heartbeat'));
    expect(heartbeats.length).toBeGreaterThan(0);
    const encodedHeartbeat = canonicalMessage(MESSAGE_LINK_HEARTBEAT.subarray(8));
    for (const heartbeat of heartbeats)
      expect(canonicalMessage(heartbeat)).toEqual(encodedHeartbeat);
  });

  test('the responses of /version and /members parse', () => {
    const text = (kind: string) =>
      files.find(file => file.kind === kind)?.bytes.toString('utf8') ?? '';
    for (const { kind, headers, bytes } of files)
      if (kind === 'version' || kind === 'members')
        expect(bytes.length).toBe(Number(headers['content-length']));
    expect(JSON.parse(text('version'))).toMatchObject({ etcdserver: version });
    const members = parseMembers(text('members'), 'captured');
    expect(new Set(members.map(member => names.get(member.id)))).toEqual(new Set(names.values()));
    expect(members.find(({ id }) => id === learnerId)?.isLearner).toBe(true);
  });

  test("streams carry the sender's version in a header", () => {
    for (const { kind, headers } of files)
      if (kind === 'msgapp' || kind === 'message')
        expect(headers['x-server-version']).toBe(version);
  });

  test('describes the captured streams as recorded', () => {
    const described = files
      .filter(isStream)
      .map(
        file =>
          `# ${file.file}\n${describeItems(parseStream(file, learnerId, [file.bytes]), names)}`,
      );
    const text = `${described.join('\n\n')}\n`;
    const path = join(CAPTURES, line, 'described.txt');
    if (process.env.REWRITE !== undefined) writeFileSync(path, text);
    expect(text).toBe(readFileSync(path, 'utf8'));
    // Descriptions omit values and passwords.
    expect(text).not.toContain('throw-away');
  });
});

describe.each(snapshots)('the snapshot from $line', ({ bytes }) => {
  test('consists of a message followed by a bbolt file', () => {
    const length = Number(bytes.readBigUInt64BE(0));
    const body = bytes.subarray(8, 8 + length);
    const snap = decodeMessage(new Reader(body));
    expect(plain([snap])).toEqual(referenceMessageStream(bytes.subarray(0, 8 + length)).items);
    expect(snap.type).toBe(MessageType.Snap);
    expect(snap.snapshot?.confState.learners).toEqual([snap.to]);
    expect(snap.snapshot?.confState.voters).toEqual([snap.from]);
    expect(snap.snapshot?.index).toBeGreaterThan(300);
    // The magic number in bbolt's first meta page (bbolt page.go).
    expect(bytes.readUInt32LE(8 + length + 16)).toBe(0xed0cdaed);
  });
});
