// @module-tag ci

import { describe, expect, test } from 'vitest';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { FakePeer } from '../kit/fake-peer.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { freePort } from '../kit/ports.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { both, expectNoSecrets, expectReported, expectStop, release } from './bad-input-helpers.ts';

const PASSWORD = 'a-password-of-root';
const WRONG = 'another-password';

describe('an unreachable source', () => {
  nightlyTest('variant')(
    'is reported as SOURCE_UNREACHABLE with each of its peer URLs',
    async () => {
      const url = `http://127.0.0.1:${await freePort()}`;
      await using syncer = await Syncer.create([
        `--source-peers=${url}`,
        '--dest-endpoints=http://127.0.0.1:1',
      ]);
      syncer.start();
      await expectReported(syncer, 'SOURCE_UNREACHABLE');
      expect(syncer.output).toContain(url);
      expect(await syncer.kill('SIGTERM')).toBe(0);
    },
  );
});

describe('a source with a different history', () => {
  nightlyTest('variant')(
    'stops with SOURCE_HISTORY_DIVERGED when its log contradicts committed entries',
    async () => {
      const [leaderId, learnerId] = [0xa1n, 0x5ea7n];
      await using leader = await FakePeer.start({ id: leaderId, clusterId: 0xc1n });
      await using destination = await EtcdCluster.start({ programs: release });
      await using syncer = await Syncer.create([
        `--source-peers=${leader.url}`,
        `--dest-endpoints=${destination.endpoints.join(',')}`,
      ]);
      leader.learner = { id: learnerId, url: syncer.peerUrl };
      syncer.start();
      await until(async () => leader.isDialed, 'the learner to connect');
      /** Two empty entries, committed, as a leader of this term sends them. */
      const append = (term: number) =>
        message({
          type: MessageType.App,
          from: leaderId,
          to: learnerId,
          term,
          commit: 2,
          entries: [1, 2].map(index => ({ type: 0, term, index, data: new Uint8Array(0) })),
        });
      await leader.dialLearner();
      leader.sendAppend(append(7));
      await until(
        async () => leader.named('MsgAppResp').some(({ index, reject }) => index === 2 && !reject),
        'both entries to be acknowledged',
      );
      leader.sendAppend(append(8));
      await expectStop(syncer, 'SOURCE_HISTORY_DIVERGED');
    },
  );
});

describe('the learner', () => {
  nightlyTest('variant')(
    'stops with SEAT_MISSING if it does not exist, and prints a command that adds it',
    async () => {
      await using source = await EtcdCluster.start({ programs: release });
      await using destination = await EtcdCluster.start({ programs: release });
      await using syncer = await Syncer.create([
        `--source-endpoints=${source.endpoints.join(',')}`,
        `--dest-endpoints=${destination.endpoints.join(',')}`,
      ]);
      syncer.start();
      await expectStop(syncer, 'SEAT_MISSING');
      const [, command = ''] = /run: etcdctl (member add [^"\n]+)/.exec(syncer.output) ?? [];
      await until(async () => {
        await source.etcdctl(command.split(' '));
        return true;
      }, 'the learner to be added');
      syncer.start();
      await syncer.caughtUp();
    },
  );

  test("stops with CONFIG_INVALID if it is given a voter's peer URL, and the voter stays", async () => {
    await using source = await EtcdCluster.start({ programs: release, size: 3 });
    await using destination = await EtcdCluster.start({ programs: release });
    await using syncer = await Syncer.create([
      `--source-endpoints=${source.endpoints.join(',')}`,
      `--dest-endpoints=${destination.endpoints.join(',')}`,
      `--initial-advertise-peer-urls=${source.members[0]?.peerUrl}`,
    ]);
    const before = await source.etcdctl(['member', 'list']);
    syncer.start();
    expect(await syncer.exited()).toBe(2);
    expect(syncer.output).toMatch(
      new RegExp(
        `\nCONFIG_INVALID: .*${source.members[0]?.peerUrl}.*--initial-advertise-peer-urls`,
      ),
    );
    expect(await source.etcdctl(['member', 'list'])).toBe(before);
  });

  nightlyTest('variant')('is not added by --join if the options are invalid', async () => {
    await using source = await EtcdCluster.start({ programs: release });
    const before = await source.etcdctl(['member', 'list']);
    for (const [code, ...flags] of [
      ['CONFIG_INVALID', '--prefix=/a/', '--prefix=/a/b/'],
      ['CONFIG_INVALID', '--dest-user=root'],
      ['TLS_FILES', '--dest-cacert=/nowhere/ca.crt'],
    ] as const) {
      await using syncer = await Syncer.create([
        `--source-endpoints=${source.endpoints.join(',')}`,
        '--dest-endpoints=http://127.0.0.1:1',
        '--join',
        ...flags,
      ]);
      syncer.start();
      await syncer.exited();
      expect(syncer.output).toContain(`\n${code}: `);
      expect(await source.etcdctl(['member', 'list'])).toBe(before);
    }
  });

  nightlyTest('variant')(
    'stops with SEAT_SLOT_TAKEN if the source has reached its learner limit',
    async () => {
      await using pair = await Pair.start(both);
      await using second = await Syncer.create([
        `--source-endpoints=${pair.source.endpoints.join(',')}`,
        `--dest-endpoints=${pair.destination.endpoints.join(',')}`,
        '--join',
      ]);
      second.start();
      await expectStop(second, 'SEAT_SLOT_TAKEN');
    },
  );
});

describe('a source with auth', () => {
  test('stops without a user, the right password or permissions, joins with them, and shows no password', async () => {
    await using rig = await JoinRig.start();
    await rig.source.etcdctl(['user', 'add', `weak:${WRONG}`]);
    await rig.enableAuth();
    for (const [code, ...flags] of [
      ['SOURCE_UNAUTHORISED'],
      ['SOURCE_UNAUTHORISED', `--source-user=root:${WRONG}`],
      ['SOURCE_PERMISSION', `--source-user=weak:${WRONG}`],
    ] as const) {
      rig.syncer.start(flags);
      await expectStop(rig.syncer, code);
      await expectNoSecrets(rig.syncer, [WRONG]);
      rig.syncer.output = '';
    }
    rig.syncer.start([`--source-user=root:${PASSWORD}`, '--log-level=trace']);
    await rig.syncer.caughtUp();
    await expectNoSecrets(rig.syncer, [PASSWORD, WRONG]);
  });
});

describe('signals', () => {
  nightlyTest('variant')('SIGTERM exits with 0 while waiting for the destination', async () => {
    await using pair = await Pair.start(both);
    await pair.destination.members[0]?.stop();
    pair.syncer.start();
    await expectReported(pair.syncer, 'DEST_UNREACHABLE');
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
  });
});

/** A source without a learner, and an instance that runs with --join. */
class JoinRig {
  readonly source: EtcdCluster;
  readonly destination: EtcdCluster;
  readonly syncer: Syncer;

  private constructor(source: EtcdCluster, destination: EtcdCluster, syncer: Syncer) {
    this.source = source;
    this.destination = destination;
    this.syncer = syncer;
  }

  static async start(): Promise<JoinRig> {
    const source = await EtcdCluster.start({ programs: release });
    const destination = await EtcdCluster.start({ programs: release });
    const args = [
      `--source-endpoints=${source.endpoints.join(',')}`,
      `--dest-endpoints=${destination.endpoints.join(',')}`,
      '--join',
      '--auth=skip',
    ];
    return new JoinRig(source, destination, await Syncer.create(args));
  }

  async enableAuth(): Promise<void> {
    await this.source.etcdctl(['user', 'add', `root:${PASSWORD}`]);
    await this.source.etcdctl(['user', 'grant-role', 'root', 'root']);
    await this.source.etcdctl(['auth', 'enable']);
    this.source.ctlFlags = [`--user=root:${PASSWORD}`];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.syncer[Symbol.asyncDispose]();
    await this.source[Symbol.asyncDispose]();
    await this.destination[Symbol.asyncDispose]();
  }
}
