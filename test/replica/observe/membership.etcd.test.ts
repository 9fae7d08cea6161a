// @module-tag ci
// @module-tag data-safety

import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import type { EtcdMember } from '../../kit/cluster.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { freePort } from '../../kit/ports.ts';
import { HTTP_TOKEN, ReplicaPair } from '../../kit/replica-pair.ts';
import { checkSwitchover, switchOver, untilAllEqual } from '../../kit/switchover.ts';
import { until } from '../../kit/until.ts';
import { HaInstances } from '../kit/ha-instances.ts';
import { startSwitchable } from '../switchover/fixture.ts';

const programs = await binariesFor('3.6');

function membersOf(pair: ReplicaPair): readonly [EtcdMember, EtcdMember] {
  return [pair.source.members[0] as EtcdMember, pair.members[0] as EtcdMember];
}

async function untilFlows(pair: ReplicaPair, from: EtcdMember, to: EtcdMember): Promise<void> {
  const value = String(Math.random());
  await until(async () => (await pair.ctl(['put', 'k', value], from)) === 'OK\n', 'a write');
  await until(async () => (await pair.ctl(['get', 'k'], to)).includes(value), 'its arrival');
}

nightlyTest('variant')(
  'a single standby member recovers from a lost disk after a switchover and a round trip',
  async () => {
    await using pair = await startSwitchable({ programs });
    const [a, b] = membersOf(pair);
    const { source } = await checkSwitchover(pair);
    await switchOver(pair);
    await pair.loseDisk(a);
    a.start();
    const reached = await pair.syncer.until(
      ({ verdict }) => verdict?.code === 'STANDBY_INDEPENDENT',
    );
    expect(reached.replica?.initial_cluster).toBe(source.initial_cluster);
    await pair.loseDisk(a);
    a.start([`--initial-cluster=${source.initial_cluster}`]);
    await untilFlows(pair, b, a);

    await switchOver(pair);
    await pair.loseDisk(b);
    b.start();
    await untilFlows(pair, a, b);
    await untilAllEqual(pair);
  },
);

nightlyTest('variant')(
  'a member that keeps its streams to a dead host follows the host that replaces it',
  async () => {
    await using pair = await ReplicaPair.start({ programs });
    const [a, b] = membersOf(pair);
    const flag = '--standby-listen-peer-urls=';
    const advertised =
      pair.pairArgs
        .find(arg => arg.startsWith(flag))
        ?.slice(flag.length)
        .split(',') ?? [];
    const ports = [await freePort(), await freePort()];
    const sockets: Socket[] = [];
    // Like a dead host, these proxies never tell the member that a stream has ended.
    const proxies = ports.map((port, i) =>
      createServer(near => {
        const far = connect(port, '127.0.0.1');
        let isStream = false;
        sockets.push(near, far);
        for (const socket of [near, far]) socket.on('error', () => undefined);
        far.on('data', chunk => {
          isStream ||= chunk.includes('X-Server-Version');
        });
        far.on('close', () => isStream || near.end());
        near.pipe(far).pipe(near, { end: false });
      }).listen(Number(new URL(advertised[i] ?? '').port), '127.0.0.1'),
    );
    onTestFinished(() => {
      for (const socket of sockets) socket.destroy();
      for (const proxy of proxies) proxy.close();
    });
    await Promise.all(proxies.map(proxy => once(proxy, 'listening')));
    const args = [`${flag}${ports.map(port => `http://127.0.0.1:${port}`).join()}`];
    pair.syncer.start(args);
    await untilFlows(pair, a, b);
    await pair.syncer.kill();
    pair.syncer.start(args);
    await untilFlows(pair, a, b);

    for (const socket of sockets) void socket.destroy();
    await untilFlows(pair, a, b);
    await switchOver(pair);
  },
);

nightlyTest('variant')(
  "instances refuse another pair's record, and do not take a lost disk for a promotion",
  async () => {
    await using ha = await HaInstances.create({ programs });
    const { pair } = ha;
    const [a, b] = membersOf(pair);
    const { active: syncer } = await ha.settle();
    const { source } = await checkSwitchover({ syncer });
    await switchOver({ syncer });
    const { passive } = await ha.settle();

    const record = JSON.parse(readFileSync(join(syncer.dataDir, 'switchover.json'), 'utf8'));
    record.count = 3;
    record.last.source.virtual[0].id = '1';
    record.last.source.clusterId = '1';
    const response = await fetch(`http://${passive.httpAddress}/ha/switchover`, {
      method: 'POST',
      headers: { authorization: `Bearer ${HTTP_TOKEN}`, 'content-type': 'application/json' },
      body: JSON.stringify({
        format: 1,
        url: `http://${syncer.httpAddress}`,
        record: JSON.stringify(record),
        clusters: {},
        ...{ isRunning: false, isReady: true, isPromoted: false },
        virtualUrls: [],
        learnerUrls: [],
      }),
    });
    expect(response.status).toBe(409);

    await pair.loseDisk(a);
    a.start();
    for (const instance of ha.instances)
      await instance.until(({ verdict }) => verdict?.code === 'STANDBY_INDEPENDENT');
    await pair.loseDisk(a);
    a.start([`--initial-cluster=${source.initial_cluster}`]);
    await untilFlows(pair, b, a);

    // The standby now has another cluster ID than in the record that a new instance receives.
    const { passive: replaced } = await ha.settle();
    await replaced.kill();
    rmSync(replaced.dataDir, { recursive: true });
    await ha.settle();
  },
);

test("a later snapshot keeps the members' client URLs", async () => {
  await using pair = await startSwitchable({ programs, size: 3 });
  const [a, b] = membersOf(pair);
  // This moves the next snapshot past the entries in which the members published their URLs.
  await untilFlows(pair, a, b);
  await pair.loseDisk(b);
  b.start(['--initial-cluster-state=existing']);
  await untilFlows(pair, a, b);
  const list = await pair.ctl(['member', 'list'], b);
  for (const { clientUrl } of pair.members) expect(list).toContain(clientUrl);
});
