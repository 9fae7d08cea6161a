// @module-tag ci

import { describe, expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { atNight } from '../../kit/nightly.ts';
import { freePort } from '../../kit/ports.ts';
import type { Fields } from '../../oracle/client.ts';
import { firstAuthOperations, PASSWORDS } from '../../oracle/generate-auth.ts';
import { indexIn } from './auth/tokens.ts';
import { comparableIn } from './conformance/differences.ts';
import { RandomAuth } from './conformance/random-auth.ts';
import { lease, leaseIds, RandomRequests } from './conformance/random-requests.ts';
import { type Exchange, Session, Watch } from './conformance/session.ts';
import { onEtcd, onModel, type Subject } from './conformance/subject.ts';

/* The modelled etcd must respond as a real member does. It models 3.6, which therefore runs in CI. */

const supported = (await availableReleases()).filter(({ line }) => line !== '3.4');
const closest = supported.find(({ line }) => line === '3.6') ?? supported.at(-1);
const releases =
  atNight('other-release', supported) ?? supported.filter(release => release === closest);
const [PORT, OTHER_PORT] = [await freePort(), await freePort()];
const REQUESTS = 1_000;
const key = Buffer.from('k');
const EVERYTHING = { key: Buffer.from('\0'), range_end: Buffer.from('\0') };

async function expectSameResponses(
  release: EtcdBinaries,
  script: (session: Session) => Promise<void>,
): Promise<void> {
  const record = async (subject: Subject): Promise<Exchange[]> => {
    const session = new Session(subject);
    await script(session);
    return session.transcript.map(exchange => comparableIn(release.line, exchange));
  };
  const [real, modelled] = [await onEtcd(release, record), await onModel(record)];
  for (const [i, exchange] of real.entries())
    expect(modelled[i], `exchange ${i}: ${JSON.stringify(exchange.request)}`).toEqual(exchange);
  expect(modelled).toHaveLength(real.length);
}

async function readEverything(session: Session): Promise<void> {
  await session.call('KV/Range', EVERYTHING);
  await session.call('KV/Range', { ...EVERYTHING, revision: '2' });
  await session.call('Maintenance/HashKV', {});
  await session.call('Lease/LeaseLeases', {}, leaseIds);
  await session.call('Cluster/MemberList', {}, learnerFlags);
}

function learnerFlags({ members }: Fields): unknown {
  return (members as Fields[]).map(({ isLearner }) => isLearner).sort();
}

function addLearner(session: Session, port: number): Promise<Fields> {
  const request = { peerURLs: [`http://127.0.0.1:${port}`], isLearner: true };
  return session.call('Cluster/MemberAdd', request, learnerFlags);
}

describe.each(releases)('etcd $version', release => {
  test.each(atNight('more-seeds', [1, 2, 3]) ?? [1])('random requests with seed %i', async seed => {
    await expectSameResponses(release, session => new RandomRequests(session, seed).run(REQUESTS));
  });

  test('a lease expires unless it is kept alive', async () => {
    await expectSameResponses(release, async session => {
      await session.call('Lease/LeaseGrant', { ID: '1', TTL: '1' });
      await session.call('Lease/LeaseGrant', { ID: '2', TTL: '60' });
      for (const name of ['b', 'c', 'a'])
        await session.call('KV/Put', { key: Buffer.from(name), lease: '1' });
      const watch = new Watch(session, { ...EVERYTHING, prev_kv: true });
      await watch.catchUp();
      await session.subject.sleep(3_500);
      for (const ID of ['1', '2']) {
        await session.call('Lease/LeaseKeepAlive', { ID });
        await session.call('Lease/LeaseTimeToLive', { ID }, lease);
      }
      await watch.cancel();
    });
  });

  test('a NOSPACE alarm refuses puts and grants until it is cleared', async () => {
    await expectSameResponses(release, async session => {
      const errors = (status: Fields): unknown => status.errors;
      for (const action of [1, 2]) {
        await session.call('Maintenance/Alarm', { action, memberID: '7', alarm: 1 });
        await session.call('Maintenance/Alarm', {});
        await session.call('Maintenance/Status', {}, errors);
        await session.call('KV/Put', { key });
        await session.call('KV/Txn', { failure: [{ request_put: { key } }] });
        await session.call('KV/Txn', { success: [{ request_delete_range: { key } }] });
        await session.call('Lease/LeaseGrant', { ID: '1', TTL: '60' });
      }
    });
  });

  test('requests beyond the size limits are refused', async () => {
    await expectSameResponses(release, async session => {
      for (const mebibytes of [1.4, 1.6, 2.1])
        await session.call('KV/Put', { key, value: Buffer.alloc(Math.round(mebibytes * 2 ** 20)) });
    });
  });

  test('auth is disabled', async () => {
    await expectSameResponses(release, async session => {
      for (const method of ['AuthStatus', 'UserList', 'RoleList', 'Authenticate'])
        await session.call(`Auth/${method}`, {});
    });
  });

  // Which requests need a login, and which the root role, changes with each minor version.
  describe.runIf(release.line === '3.6')('with auth', () => {
    test.each(atNight('more-seeds', [1, 2, 3]) ?? [1])(
      'random requests with seed %i',
      async seed => {
        await expectSameResponses(release, session => new RandomAuth(session, seed).run(REQUESTS));
      },
    );

    test('a token names an index, and a restart keeps the users but not the token', async () => {
      await expectSameResponses(release, async session => {
        const [password = ''] = PASSWORDS;
        for (const [, method, request] of firstAuthOperations())
          await session.call(method, request);
        await session.logIn('root', password);
        const index = indexIn(session.token ?? '');
        await session.call('Maintenance/Status', {}, status => Number(status.raftIndex) - index);
        await session.subject.forceNewCluster();
        await session.call('KV/Put', { key });
        await session.logIn('root', password);
        for (const method of ['AuthStatus', 'UserList', 'RoleList'])
          await session.call(`Auth/${method}`, {});
      });
    });
  });

  test.each([1_000, 0])('a restore with a bump of %i', async bump => {
    await expectSameResponses(release, async session => {
      await new RandomRequests(session, 1).run(150);
      await addLearner(session, PORT);
      const restore = await session.subject.backup();
      await session.call('KV/Put', { key });
      await restore(bump);
      await readEverything(session);
      await new RandomRequests(session, 2).run(150);
    });
  });

  test('--force-new-cluster removes the learner, and keeps the data', async () => {
    await expectSameResponses(release, async session => {
      await new RandomRequests(session, 1).run(150);
      await addLearner(session, PORT);
      // etcd derives a member's ID from its URL and the current second. The model's IDs are random.
      await session.subject.sleep(1_000);
      for (const port of [PORT, OTHER_PORT]) await addLearner(session, port);
      await session.call('Cluster/MemberRemove', { ID: '7' });
      await session.subject.forceNewCluster();
      await readEverything(session);
    });
  });
});
