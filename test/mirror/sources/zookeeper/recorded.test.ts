import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { Connection } from '../../../../src/mirror/sources/zookeeper/connection.ts';
import { History } from '../../../../src/mirror/sources/zookeeper/history.ts';
import { JuteWriter } from '../../../../src/mirror/sources/zookeeper/jute.ts';
import { Observer } from '../../../../src/mirror/sources/zookeeper/observer.ts';
import { decodeTransaction } from '../../../../src/mirror/sources/zookeeper/transaction.ts';
import { FakeLeader, recorded, type SentPacket } from './kit/fake-leader.ts';

const RELEASES = readdirSync(
  fileURLToPath(new URL('../../../../testdata/zookeeper/', import.meta.url)),
).map(name => name.replace('.bin.gz', ''));
const SERVER_ID = 0x4000_0001n;
const [OBSERVER_INFO, ACK_EPOCH, ACK, PING] = [16, 18, 3, 5];

interface Replay {
  readonly history: History;
  readonly sent: readonly SentPacket[];
  readonly configurations: readonly string[];
  readonly error: unknown;
}

/** Observes a leader that sends these bytes, until the connection closes or an error occurs. */
async function observe(
  bytes: Buffer,
  { pieces = bytes.length, serverId = SERVER_ID, history = new History() } = {},
): Promise<Replay> {
  await using leader = await FakeLeader.start(bytes, { pieces });
  const address = { host: '127.0.0.1', port: leader.port, tls: undefined };
  const connection = await Connection.open(address, new AbortController().signal);
  const configurations: string[] = [];
  const nothing = async (): Promise<void> => undefined;
  const observer = new Observer({
    connection,
    history,
    serverId,
    onSnapshot: nothing,
    onNodes: nothing,
    onTransaction: () => undefined,
    onSynced: () => undefined,
    onPing: () => undefined,
    onConfiguration: configuration => configurations.push(configuration),
  });
  const error = await observer
    .join()
    .then(() => observer.follow())
    .catch((thrown: unknown) => thrown);
  connection.close();
  return { history, sent: leader.packets(), configurations, error };
}

describe.each(RELEASES)('a recording of a %s leader under load', release => {
  const bytes = recorded(release);
  const hasDigest = !release.startsWith('3.5.');

  test("reproduces the leader's tree after each transaction, however the bytes are chunked", async () => {
    const { history, error } = await observe(bytes);
    expect(error).toMatchObject({ code: 'SOURCE_UNREACHABLE' });
    expect(history.isSynced).toBe(true);
    expect(history.tree.size).toBeGreaterThan(100);
    const { digestMatches, withoutDigest } = history;
    expect(hasDigest ? digestMatches : withoutDigest).toBeGreaterThan(300);
    expect(hasDigest ? withoutDigest : digestMatches).toBe(0);
    const again = (await observe(bytes, { pieces: 997 })).history;
    expect([again.tree.digest, again.zxid]).toEqual([history.tree.digest, history.zxid]);
  });

  test('makes the observer send only its ID, the handshake acknowledgements and pings', async () => {
    const { sent } = await observe(bytes);
    const [info, epoch, newLeader, upToDate, ...others] = sent;
    expect(info).toMatchObject({ type: OBSERVER_INFO, zxid: 0n });
    // The observer sends neither an epoch that a new leader would have to exceed, nor one that
    // counts when the leader establishes its own.
    expect(info?.data?.readBigInt64BE(0)).toBe(SERVER_ID);
    expect(epoch).toMatchObject({ type: ACK_EPOCH, data: Buffer.from([255, 255, 255, 255]) });
    expect([newLeader?.type, upToDate?.type]).toEqual([ACK, ACK]);
    expect(upToDate?.zxid).toBe((newLeader?.zxid ?? 0n) & ~0xffff_ffffn);
    expect(others.length).toBeGreaterThan(0);
    // A null buffer instead of an empty one would kill the leader's handler thread for this
    // observer.
    for (const packet of others)
      expect(packet).toMatchObject({ type: PING, data: Buffer.alloc(0) });
  });

  test("refuses a server ID from the ensemble's configuration, whose acknowledgements would count toward the quorum", async () => {
    const { sent, error } = await observe(bytes, { serverId: 1n });
    expect(error).toMatchObject({ code: 'ZOOKEEPER_SERVER_ID' });
    expect(sent.filter(({ type }) => type === ACK)).toEqual([]);
  });
});

function packet(type: number, data: Buffer = Buffer.alloc(0), zxid = 0): Buffer {
  const head = Buffer.alloc(16);
  head.writeInt32BE(type, 0);
  head.writeBigInt64BE(BigInt(zxid), 4);
  head.writeInt32BE(data.length, 12);
  return Buffer.concat([head, data, Buffer.from([255, 255, 255, 255])]);
}

/** Encodes a transaction in the first epoch. */
function transaction(zxid: number, type: number, body: Buffer = Buffer.alloc(0)): Buffer {
  const head = Buffer.alloc(32);
  head.writeUInt32BE(1, 12);
  head.writeUInt32BE(zxid, 16);
  head.writeInt32BE(type, 28);
  return Buffer.concat([head, body]);
}

test('does not count transactions as committed before UPTODATE, since they may be lost with the leader', async () => {
  const [first, session] = [2 ** 32 + 1, Buffer.alloc(4)];
  const handshake = [
    ...[packet(17, Buffer.from([0, 1, 0, 0]), 2 ** 32), packet(13)],
    ...[packet(2, transaction(1, -10, session), first), packet(4, undefined, first), packet(10)],
  ];
  const { history } = await observe(Buffer.concat(handshake));
  expect([history.zxid, history.committed]).toEqual([first, 0]);
  const upToDate = await observe(Buffer.concat([...handshake, packet(12)]));
  expect(upToDate.history.committed).toBe(first);
});

test('the configuration is reported at the start and after a reconfig', async () => {
  const bytes = recorded('3.9.6');
  const { zxid } = (await observe(bytes)).history;
  const added = 'server.9=zk9:2888:3888:participant';
  const body = new JuteWriter().text('/zookeeper/config').text(added).int(-1).finish();
  const reconfig = Buffer.concat([Buffer.alloc(8), transaction((zxid + 1) % 2 ** 32, 16, body)]);
  const { configurations } = await observe(Buffer.concat([bytes, packet(19, reconfig)]));
  expect(configurations).toEqual([expect.stringContaining('server.1='), added]);
});

describe('after a reconnect, possibly to another ensemble', () => {
  const leaderInfo = packet(17, Buffer.from([0, 1, 0, 0]), 2 ** 32);

  test.each([
    ['3.9.6', true],
    ['3.5.10', false],
  ])('a copy of %s continues without a snapshot: %s', async (release, continues) => {
    const { history } = await observe(recorded(release));
    const { zxid } = history;
    const { sent } = await observe(Buffer.concat([leaderInfo, packet(5)]), { history });
    expect(sent[1]).toMatchObject({ type: ACK_EPOCH, zxid: BigInt(continues ? zxid : 0) });
  });

  test.each([
    ['another digest', '00007530000000020000000000000001'],
    ['no digest', '00007530'],
  ])('a transaction with %s is not committed', async (_, body) => {
    const { history } = await observe(recorded('3.9.6'));
    const { zxid } = history;
    const next = packet(8, transaction((zxid + 1) % 2 ** 32, -10, Buffer.from(body, 'hex')));
    const diff = Buffer.concat([leaderInfo, packet(13), packet(10), packet(12), next]);
    expect((await observe(diff, { history })).error).toMatchObject({ code: 'ZOOKEEPER_COPY' });
    expect(history.committed).toBe(zxid);
  });
});

test.each([
  ['a digest of version 2', '000000020000000000000009', undefined],
  ['a digest of version 1', '000000010000000000000009', undefined],
  ['a digest of version 3', '000000030000000000000009', undefined],
  ['one path of the same size', '00000001000000042f616263', ['/abc']],
])('decodes a closeSession transaction with %s', (_, body, paths) => {
  const { closes } = decodeTransaction(transaction(1, -11, Buffer.from(body, 'hex')));
  expect(closes).toEqual({ paths: paths?.map(path => Buffer.from(path)) });
});

describe('input that no known release sends', () => {
  const bytes = recorded('3.9.6');

  test.each([
    ['an unknown packet type', packet(20, Buffer.alloc(0)), 'packet of type 20'],
    ['an unknown transaction type', packet(8, transaction(0, 22)), 'unknown transaction type 22'],
    [
      'a record with trailing bytes',
      packet(8, transaction(0, -10, Buffer.alloc(30))),
      'trailing bytes',
    ],
    ['a truncated record', packet(8, transaction(0, 1)), 'a transaction is truncated'],
    [
      'an impossible length',
      Buffer.from('00000008000000000000000040000000', 'hex'),
      'invalid length',
    ],
  ])('%s stops the observer instead of being skipped', async (_, invalid, text) => {
    const { error, history } = await observe(Buffer.concat([bytes, invalid]));
    expect(error).toMatchObject({
      code: 'ZOOKEEPER_UNKNOWN',
      message: expect.stringContaining(text),
    });
    expect(history.zxid).toBe((await observe(bytes)).history.zxid);
  });

  test('a gap between zxids is rejected', async () => {
    const { zxid } = (await observe(bytes)).history;
    const late = packet(8, transaction((zxid + 2) % 2 ** 32, -1, Buffer.alloc(4)));
    const { error } = await observe(Buffer.concat([bytes, late]));
    expect(error).toMatchObject({ code: 'ZOOKEEPER_COPY' });
  });
});
