import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { addOptions } from '../../../src/cli/options/command-options.ts';
import { verifyService } from '../../../src/cli/pair/verify-service.ts';
import { findRunning } from '../../../src/cli/terminal/command-io.ts';
import { contextOf } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { checkpointPrefixHash } from '../../../src/server/status/prefix-hash.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { fakeMember } from '../../check/fake-member.ts';
import { FOLLOWING } from '../../server/status/example-status.ts';

/* The pair that has run replicates cluster a to cluster b. Each test has a second file. */

const SHOP = { 'checkpoint-prefix': '__etcd_syncer__/shop/' };

function memberOf(clusterId: bigint): Promise<string> {
  const header = { cluster_id: toLong(clusterId) };
  return fakeMember({
    'Cluster/MemberList': () => pb.MemberListResponse.encode({ header }).finish(),
  });
}

async function setUp() {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-pairs-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const dataDir = new DataDir(join(dir, 'data'));
  mkdirSync(dataDir.path);
  const at = {
    a: await memberOf(0xan),
    b: await memberOf(0xbn),
    c: await memberOf(0xcn),
    d: await memberOf(0xdn),
    'a by another address': await memberOf(0xan),
    'a silent cluster': await fakeMember({}),
  };
  const write = (path: string, source: keyof typeof at, dest: keyof typeof at, more = {}) => {
    const clusters = { 'source-endpoints': at[source], 'dest-endpoints': at[dest] };
    writeFileSync(path, JSON.stringify({ 'data-dir': dataDir.path, ...clusters, ...more }));
    return path;
  };
  const cluster = (id: 'a' | 'b' | 'c') => ({ cluster_id: id, endpoints: [at[id]] });
  return { dataDir, write, cluster, one: join(dir, 'one.yaml'), two: join(dir, 'two.yaml') };
}

const FILES = [
  ['a', 'b', {}, true],
  ['b', 'a', {}, true],
  ['a by another address', 'b', {}, true],
  ['c', 'd', {}, false],
  ['a', 'c', {}, false],
  ['c', 'b', {}, false],
  ['a silent cluster', 'b', {}, false],
  ['a', 'b', SHOP, false],
] as const;

describe('a data directory that two files name', () => {
  async function setUpUsed() {
    const site = await setUp();
    const { dataDir, write, cluster, one } = site;
    write(dataDir.options.path, 'a', 'b', { config: one });
    await dataDir.clusterIds.write({ source: cluster('a'), dest: cluster('b') });
    return site;
  }

  async function parse(name: string, ...flags: string[]): Promise<void> {
    const command = addOptions(new Command(name), 'run').action(() => undefined);
    await command.parseAsync(flags, { from: 'user' });
  }

  async function isAccepted(name: string, ...flags: string[]): Promise<boolean> {
    try {
      await parse(name, ...flags);
      return true;
    } catch (error) {
      const message = expect.stringContaining('belongs to another pair');
      expect(error).toMatchObject({ code: 'CONFIG_INVALID', message });
      return false;
    }
  }

  test.for(FILES)('for %s to %s with %o, it is used: %s', async ([source, dest, more, isOwn]) => {
    const { write, two } = await setUpUsed();
    expect(await isAccepted('restore', `--config=${write(two, source, dest, more)}`)).toBe(isOwn);
  });

  test("it is used with the service's own edited file, and if --data-dir names it", async () => {
    const { dataDir, write, one, two } = await setUpUsed();
    expect(await isAccepted('reset', `--config=${write(one, 'c', 'd')}`)).toBe(true);
    const other = `--config=${write(two, 'c', 'd')}`;
    expect(await isAccepted('reset', other)).toBe(false);
    expect(await isAccepted('reset', other, `--data-dir=${dataDir}`)).toBe(true);
  });

  test('of two names for the same clusters, only a start takes it over', async () => {
    const { dataDir, write, one, two } = await setUpUsed();
    write(dataDir.options.path, 'a', 'b', { config: one, name: 'one' });
    const other = `--config=${write(two, 'a', 'b', { name: 'two' })}`;
    expect([await isAccepted('reset', other), await isAccepted('run', other)]).toEqual([
      false,
      true,
    ]);
  });

  test('if its cluster IDs are damaged, only a familiar address lets a file use it', async () => {
    const { dataDir, write, two } = await setUpUsed();
    writeFileSync(dataDir.clusterIds.path, '{');
    expect(await isAccepted('restore', `--config=${write(two, 'a', 'b')}`)).toBe(true);
    expect(await isAccepted('run', `--config=${write(two, 'a', 'c')}`)).toBe(true);
    await expect(parse('run', `--config=${write(two, 'c', 'd')}`)).rejects.toMatchObject({
      code: 'DATA_DIR',
      message: expect.stringMatching(/cluster-ids\.json.* add --data-dir=/),
    });
    expect(await isAccepted('run', `--config=${two}`, `--data-dir=${dataDir}`)).toBe(true);
  });

  test('`run` may replace one cluster, and both only after a reset', async () => {
    const { dataDir, write, two } = await setUpUsed();
    expect(await isAccepted('run', `--config=${write(two, 'a', 'c')}`)).toBe(true);
    expect(await isAccepted('run', `--config=${write(two, 'c', 'd')}`)).toBe(false);
    await dataDir.reset(new Date());
    expect(await isAccepted('run', `--config=${two}`)).toBe(true);
  });
});

describe('an HTTP port that two files name', () => {
  async function setUpServed() {
    const site = await setUp();
    const clusters = { source: site.cluster('a'), destination: site.cluster('b') };
    const hash = checkpointPrefixHash(loadConfig({}, {}).checkpointPrefix);
    const status = {
      ...clusters,
      member_lists: clusters,
      checkpoint_prefix_hash: hash,
      name: 'one',
    };
    let posts = 0;
    const server = createServer(({ method }, response) => {
      if (method === 'POST') posts += 1;
      response.setHeader('content-type', 'application/json');
      response.end(JSON.stringify(status));
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    onTestFinished(() => void server.close());
    const httpListen = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const isReached = async (config: string): Promise<boolean> => {
      using running = await findRunning(loadConfig({ config, httpListen }, {}));
      await running
        .call({ method: 'POST', path: '/v1/log-level', body: { level: 'debug' } })
        .catch(error => expect(error).toMatchObject({ code: 'STATUS_UNREACHABLE' }));
      return posts > 0;
    };
    return { ...site, httpListen, isReached };
  }

  test('a service of another name is not called, also at --http-url', async () => {
    const { write, two, dataDir, httpListen, isReached } = await setUpServed();
    expect(await isReached(write(two, 'a', 'b', { name: 'two' }))).toBe(false);
    for (const address of [{ httpListen }, { httpUrl: `http://${httpListen}` }]) {
      const ask = async (name: string): Promise<unknown> => {
        using running = await findRunning(
          loadConfig({ name, dataDir: dataDir.path, ...address }, {}),
        );
        return await running.call({ path: '/status' });
      };
      await expect(ask('two')).rejects.toThrow('is named one');
      expect(await ask('one')).toMatchObject({ name: 'one' });
    }
  });

  test.for(FILES)('for %s to %s with %o, it is called: %s', async ([source, dest, more, isOwn]) => {
    const { write, two, isReached } = await setUpServed();
    expect(await isReached(write(two, source, dest, more))).toBe(isOwn);
  });

  test("it is not called if the file's own directory has recorded another cluster", async () => {
    const { dataDir, write, cluster, two, isReached } = await setUpServed();
    await dataDir.clusterIds.write({ source: cluster('a'), dest: cluster('c') });
    expect(await isReached(write(two, 'a', 'b'))).toBe(false);
  });

  test("it is not called if the cluster IDs in the file's own directory are damaged", async () => {
    const { dataDir, write, two, isReached } = await setUpServed();
    writeFileSync(dataDir.clusterIds.path, '{');
    expect(await isReached(write(two, 'a', 'b'))).toBe(false);
  });
});

test.each(['direction.json', 'identity.json'])(
  'with a damaged %s, only the admin socket or an address selects the service',
  async name => {
    const { dataDir, cluster } = await setUp();
    writeFileSync(join(dataDir.path, name), '{');
    const flags = { dataDir: dataDir.path, sourceEndpoints: cluster('a').endpoints };
    const logger = createLogger({ level: 'silent', format: 'json' });
    const verify = (usesSocket: boolean, httpUrl?: string): Promise<void> => {
      const context = contextOf(loadConfig({ ...flags, httpUrl }, {}), logger);
      return verifyService(context, new Set(['dataDir']), { url: 'URL', usesSocket }, FOLLOWING);
    };
    await expect(verify(false)).rejects.toThrow('is not known to serve this pair');
    await expect(verify(true)).resolves.toBeUndefined();
    await expect(verify(false, 'http://127.0.0.1:1')).resolves.toBeUndefined();
  },
);
