// @module-tag ci

import { describe, expect, test } from 'vitest';
import { hasLostSource } from '../../src/server/status/figures.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { GrpcProxy } from '../kit/grpc-proxy.ts';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
import { until } from '../kit/until.ts';
import { startWatcher } from '../kit/watcher.ts';
import {
  programs,
  REHEARSE,
  revisionOf,
  run,
  startPair,
  UNDO,
  untilReceived,
} from './rehearsal-kit.ts';

const SKIP = '--skip-compaction';
const FAILOVER = ['promote', '--accept-loss'];

const ACCEPT_FROZEN = '--accept-frozen-watchers';

type Watcher = ReturnType<typeof startWatcher>;

async function expectView(expected: string, ...watchers: Watcher[]): Promise<void> {
  const views = () => watchers.map(each => each.view());
  await expect.poll(views, { timeout: 40_000 }).toEqual(watchers.map(() => expected));
}

/** A pair with the key `svc/a`, and watchers at the standby and at an address that can be switched. */
async function watchedPair(...flags: string[]) {
  const pair = await startPair([...flags, '--after-promote']);
  const { source, standby, syncer } = pair;
  await run(source, 'put svc/a 1');
  syncer.start();
  await syncer.caughtUp();
  const address = await FaultLink.start(source.endpoints[0]);
  const proxy = await GrpcProxy.start({ programs, endpoints: standby.endpoints });
  const watch = (url: string) => startWatcher(programs, url, 'svc/');
  const [moving, nearby] = [watch(address.url), [...standby.endpoints, proxy.url].map(watch)];
  const all = [moving, ...nearby];
  await expectView('a', ...all);
  const switchTo = ({ endpoints }: EtcdCluster): void => {
    address.target = endpoints.join();
    address.reset();
  };
  return {
    ...pair,
    ...{ moving, nearby, all, switchTo },
    loseSource: () => source.members[0]?.stop('SIGKILL'),
    async [Symbol.asyncDispose]() {
      for (const each of all) each[Symbol.dispose]();
      for (const each of [proxy, address, pair]) await each[Symbol.asyncDispose]();
    },
  };
}

describe.each(firstVariant(['--mode=replica', '--mode=mirror']))('with %s', flag => {
  const isReplica = flag === '--mode=replica';

  test('watches continue through a failover, and are corrected when the old primary returns', async () => {
    await using pair = await watchedPair(flag);
    await run(pair.source, 'put svc/kept 1');
    await expectView('a,kept', ...pair.all);
    await pair.loseSource();
    const { warnings } = await pair.json([...FAILOVER, SKIP]);
    expect(warnings).toContainEqual(expect.objectContaining({ kind: 'keeps-lost-writes' }));
    await run(pair.standby, 'put svc/b 1', 'del svc/a');
    pair.switchTo(pair.standby);
    await expectView('b,kept', ...pair.all);

    pair.source.members[0]?.start();
    await pair.source.ready();
    using late = startWatcher(
      programs,
      `${pair.standby.endpoints}`,
      'svc/',
      await revisionOf(pair.standby),
    );
    await run(pair.source, 'del svc/kept');
    await expectView('kept', late);
    await pair.syncer.until(({ old_source }) => old_source?.watchers === 'corrected');
    expect(await pair.standby.etcdctl(['get', 'svc/kept', '--print-value-only'])).toMatch(/^1\s*$/);
  });

  nightlyTest('drill')('watches continue from a rehearsal to the way back', async () => {
    await using pair = await watchedPair(flag);
    const { source, standby, syncer, command, all } = pair;
    using stayed = startWatcher(programs, source.endpoints.join(), 'svc/');
    await command([...REHEARSE, SKIP, ACCEPT_FROZEN]);
    await run(standby, 'put test 1');
    await run(source, 'put svc/b 1');
    await command([...UNDO, ACCEPT_FROZEN]);
    await expectView('a,b', stayed, ...all);

    await pair.loseSource();
    await command([...FAILOVER, SKIP]);
    pair.switchTo(standby);
    await run(standby, 'put svc/c 1');
    source.members[0]?.start();
    await source.ready();
    await run(source, 'del svc/a');
    await expectView('b', stayed);
    await until(async () => !!(await command(['failback', '--dry-run'])), 'the plan');
    expect(await command(['failback', '--yes'])).toContain('Saved 1 change');
    await expectView('a,b,c', stayed, ...all);

    await syncer.caughtUp();
    await command(isReplica ? ['switchover', '--yes'] : ['promote', SKIP]);
    pair.switchTo(source);
    await run(source, 'put svc/d 1');
    await expectView('a,b,c,d', stayed, ...(isReplica ? all : [pair.moving]));
  });
});

describe('a replica', () => {
  nightlyTest('variant')(
    'a watcher that saw a lost write continues without the service',
    async () => {
      await using pair = await watchedPair('--mode=replica');
      await pair.syncer.kill();
      await run(pair.source, 'put x 1', 'put svc/lost 1');
      await expectView('a,lost', pair.moving);
      await pair.loseSource();
      await pair.command([...FAILOVER, '--standby-only', SKIP]);
      await run(pair.standby, 'put svc/b 1');
      pair.switchTo(pair.standby);
      await expectView('a,b,lost', pair.moving);
      await expectView('a,b', ...pair.nearby);
    },
  );

  nightlyTest('variant')('watches continue through a failover during a rehearsal', async () => {
    await using pair = await watchedPair('--mode=replica');
    const { source, standby, command } = pair;
    await command([...REHEARSE, SKIP, ACCEPT_FROZEN]);
    using late = startWatcher(programs, `${standby.endpoints}`, 'test/', await revisionOf(standby));
    await run(standby, 'put test/a 1');
    await expectView('a', late);
    await run(source, 'put svc/b 1');
    await untilReceived(pair.syncer, source);
    await pair.syncer.until(({ positions }) => positions.committed >= 3);
    await pair.loseSource();
    await command([...FAILOVER, SKIP]);
    pair.switchTo(standby);
    await run(standby, 'put svc/c 1', 'put test/b 1');
    await expectView('a,b,c', ...pair.all);
    await expectView('a,b', late);
  });
});

test("for Kubernetes' data, a mirror's failover refuses the flag, and ignores the stored option", async () => {
  await using pair = await startPair(['--mode=mirror']);
  const { source, standby, syncer, command } = pair;
  await run(source, 'put /registry/namespaces/default 1');
  expect(await command(['preflight', SKIP])).toContain('ignores skip-compaction');
  syncer.start([SKIP]);
  await syncer.caughtUp();
  await syncer.until(({ compacts_for }) => compacts_for === 'kubernetes');
  expect(await command(REHEARSE, 3)).toContain(`${SKIP}=false`);
  await syncer.kill();
  expect(await command([...FAILOVER, '--standby-only', SKIP], 3)).toContain(`${SKIP}=false`);

  syncer.start([SKIP]);
  await syncer.caughtUp();
  await command([...REHEARSE, `${SKIP}=false`]);
  await run(standby, 'put test 1');
  expect(await command([...FAILOVER, SKIP], 3)).toContain(`--accept-loss ${SKIP}=false`);
  expect(await standby.etcdctl(['get', 'test'])).toBe('test\n1\n');
  expect(await command(FAILOVER)).toContain('this failover compacts');
});

nightlyTest('variant')(
  "a replica recognizes Kubernetes' data while no login is possible",
  async () => {
    await using pair = await startPair(['--mode=replica', '--source-user=root:secret']);
    const { source, syncer, command } = pair;
    await run(source, 'put /registry/namespaces/default 1', 'user add root:secret', 'auth enable');
    syncer.start([SKIP]);
    await syncer.until(({ compacts_for }) => compacts_for === 'kubernetes');
    await source.members[0]?.stop('SIGKILL');
    await syncer.until(hasLostSource);
    expect(await command([...FAILOVER, SKIP], 3)).toContain(`--accept-loss ${SKIP}=false`);
    await syncer.kill();
    expect(await command([...FAILOVER, '--standby-only', SKIP], 3)).toContain(`${SKIP}=false`);
  },
);
