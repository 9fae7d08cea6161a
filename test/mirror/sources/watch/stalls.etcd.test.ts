// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../../../kit/binaries.ts';
import { fill, forEachKey } from '../../../kit/bulk.ts';
import { FaultLink } from '../../../kit/fault-link.ts';
import { GrpcProxy } from '../../../kit/grpc-proxy.ts';
import { firstVariant, nightlyTest } from '../../../kit/nightly.ts';
import { Pair } from '../../../kit/pair.ts';
import { PromotePair } from '../../../kit/promote-pair.ts';
import { until } from '../../../kit/until.ts';
import { Balancer } from './balancer.ts';
import { keysOf, putAll, waitForKey } from './servers.ts';

const release = await binariesFor('3.5');
const watched = { source: release, destination: release, isWatched: true };
const MB = 1_000_000;

function putLarge({ source }: Pair, prefix: string, count: number, bytes: number): Promise<void> {
  return forEachKey({ endpoints: source.endpoints, from: 0, to: count }, (client, i) =>
    client.put(`${prefix}${i}`).value('v'.repeat(bytes)).exec(),
  );
}

nightlyTest('variant').concurrent(
  'behind grpc-proxy, a quiet prefix blocks neither another prefix nor a switchover',
  async () => {
    await using setup = await PromotePair.start({ ...watched, syncerArgs: ['--prefix=a/,b/'] });
    const { source, destination, syncer } = setup.pair;
    await using proxy = await GrpcProxy.start({ programs: release, endpoints: source.endpoints });
    const viaProxy = `--source-endpoints=${proxy.url}`;
    await putAll(source, 'a/0', 'b/0');
    syncer.start([viaProxy]);
    await syncer.caughtUp();
    await putAll(source, 'a/1');
    await waitForKey(destination, 'a/1');
    await source.etcdctl(['del', 'b/0']);
    await putAll(source, 'outside');
    await until(() => syncer.output.includes('SOURCE_GRPC_PROXY'), 'the warning');
    const { code, status } = await setup.promote(['--source=watch', '--prefix=a/,b/']);
    expect([code, status.complete]).toEqual([0, true]);
    expect(await keysOf(destination, 'b/')).toEqual([]);
    expect(proxy.output).not.toContain('not supported request type');
  },
);

test.concurrent.each(firstVariant([[[]], [['--prefix=k/']]]))(
  'a watch that grpc-proxy has lost is reported and reopened: %j',
  async flags => {
    await using pair = await Pair.start(watched);
    const { source, destination, syncer } = pair;
    for (const command of ['user add root:secret', 'user grant-role root root', 'auth enable']) {
      await source.etcdctl(command.split(' '));
    }
    source.ctlFlags = ['--user=root:secret'];
    await using proxy = await GrpcProxy.start({ programs: release, endpoints: source.endpoints });
    const login = ['--source-user=root:secret', '--auth=skip'];
    syncer.start([`--source-endpoints=${proxy.url}`, ...login, ...flags]);
    await syncer.caughtUp();
    await putAll(source, 'k/before');
    await waitForKey(destination, 'k/before');
    // The restarted member has forgotten the token of the proxy's own watch. The frozen syncer
    // misses the outage.
    syncer.signal('SIGSTOP');
    await source.members[0]?.stop('SIGKILL');
    source.members[0]?.start();
    await source.ready();
    await until(
      async () => (await source.etcdctl(['get', 'k/before'], undefined, [proxy.url])) !== '',
      'the proxy to reconnect',
    );
    syncer.signal('SIGCONT');
    await putAll(source, 'k/after');
    await waitForKey(destination, 'k/after');
  },
);

nightlyTest('variant').concurrent(
  'watches more prefixes than the stream limit of one connection',
  async () => {
    await using pair = await Pair.start(watched);
    const { source, destination, syncer } = pair;
    using balancer = await Balancer.start(source.endpoints[0], 128);
    const prefixes = Array.from({ length: 130 }, (_, i) => `p${100 + i}/`);
    syncer.start([`--source-endpoints=${balancer.url}`, `--prefix=${prefixes}`]);
    await syncer.caughtUp();
    await putAll(source, 'p229/key');
    await waitForKey(destination, 'p229/key');
    expect((await syncer.status()).last_errors).toEqual([]);
  },
);

nightlyTest('variant').concurrent(
  'replicates a value that takes longer than the timeout to cross the link',
  async () => {
    await using pair = await Pair.start(watched);
    await using link = await FaultLink.start(pair.source.endpoints[0]);
    await putLarge(pair, 'k/', 1, 1.4 * MB);
    link.set({ bytesPerSecond: 200_000 });
    pair.syncer.start([`--source-endpoints=${link.url}`, '--prefix=k/']);
    await waitForKey(pair.destination, 'k/0');
    expect(pair.syncer.output).not.toContain('no response for');
  },
);

nightlyTest('large-size')(
  'falls back to a comparison when the backlog exceeds one watch response',
  async () => {
    await using pair = await Pair.start(watched);
    const { source, destination, syncer } = pair;
    syncer.start();
    await syncer.caughtUp();
    await syncer.kill('SIGTERM');
    await forEachKey({ endpoints: source.endpoints, from: 0, to: 70 }, client =>
      client.put('large').value('v'.repeat(MB)).exec(),
    );
    await putAll(source, 'last');
    syncer.start();
    await waitForKey(destination, 'last');
    expect(syncer.output).toContain('do not fit into one watch response');
  },
);

test('a page with large values after small ones is cancelled, and read in smaller pages', async () => {
  await using pair = await Pair.start(watched);
  const { source, syncer } = pair;
  using balancer = await Balancer.start(source.endpoints[0]);
  await fill({ endpoints: source.endpoints, from: 0, to: 500 }, () => 'small');
  await putLarge(pair, 'bulk/large', 40, MB / 2);
  syncer.start([`--source-endpoints=${balancer.url}`, '--prefix=bulk/']);
  await syncer.caughtUp();
  expect(await keysOf(pair.destination, 'bulk/')).toHaveLength(540);
  expect(balancer.largestPage).toBeLessThan(9 * MB);
  expect((await syncer.status()).last_errors).toEqual([]);
});
