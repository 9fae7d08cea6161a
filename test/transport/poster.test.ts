import { expect, test, vi } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { Reader } from '../../src/etcd/wire/cursor.ts';
import { decodeMessage, message } from '../../src/etcd/wire/raft-message.ts';
import { EntryType, type Message, MessageType } from '../../src/etcd/wire/types.ts';
import type { PeerHttp } from '../../src/transport/peer-http.ts';
import { Poster } from '../../src/transport/poster.ts';
import { newTransportStats } from '../../src/transport/types.ts';
import { useFakeClock } from '../kit/clock.ts';

const ROUND_TRIP_MS = 30;

/** A poster whose member receives each message, but loses the response if `fails` says so. */
function distantMember(fails: (posted: Message) => boolean = () => false) {
  useFakeClock();
  const received: Message[] = [];
  const post = async (_url: string, _headers: unknown, body: Uint8Array) => {
    const posted = decodeMessage(new Reader(body));
    received.push(posted);
    await new Promise(resolve => setTimeout(resolve, ROUND_TRIP_MS));
    if (fails(posted)) throw new Error('the request timed out');
    return { status: 204, body: Buffer.alloc(0) };
  };
  const onFailed = vi.fn();
  const options = {
    member: { id: 1n, peerUrls: ['http://a:2380'] },
    identity: { clusterId: 5n, memberId: 9n, peerUrls: [] },
    http: { post, urlOf: async () => 'http://a:2380' } as unknown as PeerHttp,
    version: () => '3.6.0',
    stats: newTransportStats(),
    logger: createLogger({ level: 'fatal', format: 'json' }),
  };
  return { poster: new Poster(options, onFailed), received, onFailed };
}

const outgoing = (type: number, fields: Partial<Message> = {}): Message =>
  message({ type, from: 9n, to: 1n, ...fields });

function proposal(id: number): Message {
  const entries = [{ type: EntryType.Normal, term: 0, index: 0, data: Buffer.from(String(id)) }];
  return outgoing(MessageType.Prop, { entries });
}

const proposedIds = (received: readonly Message[]): number[] =>
  received.flatMap(({ entries }) => entries.map(({ data }) => Number(Buffer.from(data))));

test('keeps up with 1,000 writes and 200 reads a second across 30 ms', async () => {
  const { poster, received } = distantMember();
  const ids = Array.from({ length: 1_000 }, (_, i) => i + 1);
  for (const id of ids) {
    expect(poster.hasRoom).toBe(true);
    poster.send(proposal(id));
    poster.send(outgoing(MessageType.AppResp, { index: id }));
    if (id % 5 === 0) poster.send(outgoing(MessageType.ReadIndex));
    await vi.advanceTimersByTimeAsync(1);
  }
  await vi.advanceTimersByTimeAsync(ROUND_TRIP_MS);
  expect(proposedIds(received)).toEqual(ids);
  expect(received.findLast(({ type }) => type === MessageType.AppResp)?.index).toBe(1_000);
  expect(received.filter(({ type }) => type === MessageType.ReadIndex)).toHaveLength(200);
});

test('does not repeat a proposal whose response was lost', async () => {
  const { poster, received, onFailed } = distantMember(posted => proposedIds([posted])[0] === 1);
  poster.send(proposal(1));
  await vi.advanceTimersByTimeAsync(1);
  poster.send(proposal(2));
  await vi.advanceTimersByTimeAsync(10 * ROUND_TRIP_MS);
  expect(proposedIds(received)).toEqual([1, 2]);
  expect(onFailed).toHaveBeenCalledOnce();
});
