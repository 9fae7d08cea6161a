// @module-tag ci
// @module-tag data-safety

import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { FaultLink } from '../../kit/fault-link.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { freePort } from '../../kit/ports.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { checkSwitchover, untilSwitchable } from '../../kit/switchover.ts';
import { command, succeed } from '../kit/operator.ts';
import { extraMembers } from './fixture.ts';

const newUrl = async (): Promise<string> => `http://127.0.0.1:${await freePort()}`;

async function refuseBlockedPorts(minor: Parameters<typeof binariesFor>[0]): Promise<void> {
  await using pair = await ReplicaPair.start({ programs: await binariesFor(minor) });
  const [first, second, foreignUrl] = [await newUrl(), await newUrl(), await newUrl()];
  await using virtual = await FaultLink.start(second);
  await using learner = await FaultLink.start(pair.syncer.peerUrl);
  await using foreign = createServer((_, response) =>
    response.writeHead(403, { Connection: 'close' }).end(),
  );
  await once(foreign.listen(Number(new URL(foreignUrl).port), '127.0.0.1'), 'listening');
  pair.syncer.start([
    `--initial-advertise-peer-urls=${learner.url}`,
    `--switchover-listen-peer-urls=${first},${second}`,
    `--switchover-advertise-peer-urls=${first},${virtual.url}`,
  ]);
  await pair.syncer.caughtUp();
  await untilSwitchable(pair);
  const nowhere = await newUrl();

  // Only new connections are affected, so replication continues.
  [virtual.target, learner.target] = [foreignUrl, nowhere];
  expect((await checkSwitchover(pair)).blockers).toEqual([
    expect.stringContaining(`${virtual.url} leads to another server`),
    expect.stringContaining(`s0 could not connect to ${learner.url}`),
  ]);

  await succeed(pair, 'promote');
  virtual.target = nowhere;
  const { code, output } = await command(pair, 'failback', '--yes');
  expect(output).toContain(`m0 could not connect to ${virtual.url}`);
  expect(output).toContain(`s0 could not connect to ${learner.url}`);
  expect(code).toBe(3);
  expect(await Promise.all(pair.source.members.map(extraMembers))).toMatchObject([{ virtual: 0 }]);

  [virtual.target, learner.target] = [second, pair.syncer.peerUrl];
  await succeed(pair, 'failback', '--dry-run');
}

const BLOCKED = 'a switchover and a failback are refused if etcd %s cannot reach their ports';
test.concurrent.each(['3.6'] as const)(BLOCKED, refuseBlockedPorts);
nightlyTest('other-release').concurrent.each(['3.5', '3.7'] as const)(BLOCKED, refuseBlockedPorts);
