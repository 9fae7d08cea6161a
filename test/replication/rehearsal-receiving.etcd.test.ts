// @module-tag ci
// @module-tag data-safety

import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { EtcdCluster } from '../kit/cluster.ts';
import { readContents } from '../kit/compare.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { freePortRange } from '../kit/ports.ts';
import type { Syncer } from '../kit/syncer.ts';
import {
  isRehearsing,
  REHEARSE,
  revisionOf,
  run,
  startPair,
  UNDO,
  untilReceived,
} from './rehearsal-kit.ts';

/* Invariant 27: nothing that a test does at the standby stops etcd-syncer from receiving. */

const TIMEOUT_MS = 240_000;
const QUOTA = { flags: ['--quota-backend-bytes=4000000'] };

const recordOf = ({ dataDir }: Syncer): string => join(dataDir, 'mirror-rehearsal.json');

async function startRehearsal(flags: readonly string[]) {
  const pair = await startPair(flags, flags.includes('--ha') ? 2 : 1, QUOTA);
  const { source, standby, instances, syncer, command } = pair;
  let writes = 0;
  return {
    ...pair,
    async begin() {
      await run(source, 'put a source');
      syncer.start();
      await syncer.caughtUp();
      instances[1]?.start();
      await instances[1]?.until(({ ha }) => ha?.passive?.warm === true);
      await command(REHEARSE);
    },
    async expectReceiving(active = syncer, passive = instances[1]) {
      writes += 1;
      await run(source, `put late/${writes} source`);
      await active.until(isRehearsing);
      const revision = await revisionOf(source);
      await untilReceived(active, source);
      await active.until(({ positions }) => positions.committed >= revision);
      const { committed } = (await active.status()).positions;
      await passive?.until(
        ({ ha, rehearsal }) => (ha?.passive?.durable ?? 0) >= committed && rehearsal !== undefined,
      );
      // The status shows the rehearsal before its record is on disk.
      if (passive) await expect.poll(() => existsSync(recordOf(passive))).toBe(true);
    },
    async restart() {
      for (const each of instances.toReversed()) await each.kill('SIGKILL');
      syncer.start();
      await syncer.until(isRehearsing);
      instances[1]?.start();
    },
    async expectFailover(at: Syncer) {
      const expected = await readContents(source.endpoints);
      await source.members[0]?.stop('SIGKILL');
      await at.until(({ failover }) => failover?.answer === 'yes');
      await command(['promote', '--accept-loss'], 0, at);
      expect(await readContents(standby.endpoints)).toEqual(expected);
    },
  };
}

async function fillQuota(standby: EtcdCluster): Promise<void> {
  const fill = async (): Promise<void> => {
    for (let i = 0; i < 100; i += 1) await standby.etcdctl(['put', 'big'], 'x'.repeat(500_000));
  };
  await expect(fill()).rejects.toThrow('space exceeded');
}

/** The ID and the peer URL of each learner. */
async function learnersOf(source: EtcdCluster) {
  const rows = (await source.etcdctl(['member', 'list'])).split('\n').map(row => row.split(', '));
  return rows.filter(row => row.at(-1) === 'true').map(([id, , , url]) => ({ id, url }));
}

const words = (text: string): string[] => text.split('\n').filter(line => /^\S+$/.test(line));

nightlyTest('drill')(
  'a wrecked standby and restarts lose nothing',
  async () => {
    await using pair = await startRehearsal([]);
    const { source, standby, syncer, instances, expectReceiving, restart } = pair;
    const survive = async (): Promise<void> => {
      await expectReceiving();
      await restart();
      await expectReceiving();
    };
    const expectBlocker = async (remedy: string): Promise<void> => {
      for (const each of instances)
        await each.until(
          ({ failover, verdict }) =>
            failover?.answer === 'no' && JSON.stringify(verdict).includes(remedy),
        );
    };
    await pair.begin();
    const members = await source.etcdctl(['member', 'list']);

    for (const key of words(await standby.etcdctl(['get', '', '--prefix', '--keys-only'])))
      await run(standby, `put ${key} garbage`);
    await survive();

    await standby.etcdctl(['del', '', '--prefix']);
    await run(standby, `compact ${await revisionOf(standby)}`, 'user add root:pw', 'auth enable');
    await expectBlocker('authentication');
    await survive();
    await run(standby, 'auth disable --user=root:pw');

    await standby.members[0]?.stop('SIGKILL');
    await survive();
    await expectBlocker('start its members');
    await standby.members[0]?.start();
    await syncer.until(({ failover }) => failover?.answer === 'yes');

    await fillQuota(standby);
    await survive();
    expect(await source.etcdctl(['member', 'list'])).toBe(members);
    await pair.expectFailover(syncer);
  },
  TIMEOUT_MS,
);

test(
  'a takeover works after all keys were deleted, and a lone instance fails over to a full standby',
  async () => {
    await using pair = await startRehearsal(['--ha']);
    const { standby, instances, expectReceiving } = pair;
    const [first, second] = instances as [Syncer, Syncer];
    await pair.begin();
    await standby.etcdctl(['del', '', '--prefix']);
    await expectReceiving();
    await first.kill('SIGKILL');
    await second.until(isRehearsing);
    first.start();
    await expectReceiving(second, first);

    await fillQuota(standby);
    await second.kill('SIGKILL');
    await first.until(({ ha }) => ha?.role === 'candidate');
    await pair.expectFailover(first);
  },
  TIMEOUT_MS,
);

nightlyTest('variant')(
  'revoked leases cause no takeover, and a changed password is reported until it is set back',
  async () => {
    await using pair = await startRehearsal(['--ha', '--auth=skip', '--dest-user=root:pw']);
    const { standby, syncer, expectReceiving } = pair;
    const asRoot = (password: string, command: string, input?: string) =>
      standby.etcdctl([...command.split(' '), `--user=root:${password}`], input);
    await run(standby, 'user add root:pw', 'auth enable');
    await pair.begin();
    for (const lease of words(await asRoot('pw', 'lease list')))
      await asRoot('pw', `lease revoke ${lease}`);
    await expectReceiving();

    await asRoot('pw', 'user passwd root --interactive=false', 'other\n');
    await syncer.until(({ failover }) => failover?.answer === 'no');
    await pair.restart();
    await expectReceiving();
    expect(await pair.command(['promote', '--accept-loss'], 3)).toContain('authentication');
    await expectReceiving();

    await asRoot('other', 'user passwd root --interactive=false', 'pw\n');
    await syncer.until(({ failover }) => failover?.answer === 'yes');
    await pair.command(['promote', '--undo', '--yes']);
    expect(await asRoot('pw', 'get late/3')).toContain('source');
  },
  TIMEOUT_MS,
);

nightlyTest('variant')(
  'an instance that is cut off from the end of a rehearsal never evicts a live learner',
  async () => {
    await using pair = await startRehearsal(['--ha', '--auth=skip', '--dest-user=root:pw']);
    const { source, standby, instances } = pair;
    await run(standby, 'user add root:pw', 'auth enable');
    const [first, stale] = instances as [Syncer, Syncer];
    const untilBlocked = (reason: string) =>
      stale.until(({ ha }) => ha?.blocker?.message.includes(reason) === true);
    await pair.begin();
    await pair.expectReceiving();
    await stale.kill('SIGKILL');
    await pair.command(UNDO);
    await first.caughtUp();
    const learners = await learnersOf(source);

    const nowhere = `127.0.0.1:${await freePortRange(1)}`;
    const file = recordOf(stale);
    await writeFile(file, (await readFile(file, 'utf8')).replaceAll(first.httpAddress, nowhere));
    stale.start(['--dest-user=root:wrong']);
    await untilBlocked('is still connected to the primary');
    expect(await learnersOf(source)).toEqual(learners);

    // It may replace a dead one, which the elected instance then takes back for good.
    await first.kill('SIGKILL');
    await stale.until(isRehearsing);
    await untilReceived(stale, source);
    first.start();
    await run(source, 'put after source');
    await first.caughtUp();
    const regained = await learnersOf(source);
    expect(regained).toMatchObject([{ url: first.peerUrl }]);
    await stale.kill('SIGKILL');
    stale.start(['--dest-user=root:wrong']);
    await stale.untilLogged('do not list the learner');
    expect(await learnersOf(source)).toEqual(regained);
    expect(await standby.etcdctl(['get', 'after', '--user=root:pw'])).toContain('source');
  },
  TIMEOUT_MS,
);
