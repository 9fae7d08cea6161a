// @module-tag ci
// @module-tag data-safety

import { dirname } from 'node:path';
import { expect, onTestFailed, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { type EtcdCluster, EtcdMember, onLoopback } from '../../kit/cluster.ts';
import { firstRelease, nightlyTest } from '../../kit/nightly.ts';
import { freePort } from '../../kit/ports.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { OrdinaryPair } from '../kit/ordinary-pair.ts';

/** A member that has been added, with what etcdctl has printed for it. */
interface Added {
  readonly member: EtcdMember;
  readonly id: string;
  readonly initialCluster: string;
}

/** One cluster of a pair, whose members an operator changes with etcdctl. */
class Site {
  /** The voters that are running, oldest first. */
  readonly members: EtcdMember[];
  readonly #cluster: EtcdCluster;
  readonly #added: EtcdMember[] = [];

  constructor(cluster: EtcdCluster) {
    this.#cluster = cluster;
    this.members = [...cluster.members];
  }

  ctl(...args: string[]): Promise<string> {
    return this.#ctlAt(this.members.slice(-1), args);
  }

  /** Repeats a command while etcd itself waits for a new member, and only then. */
  async patiently(...args: string[]): Promise<string> {
    let result = Promise.resolve('');
    await until(async () => {
      result = this.ctl(...args);
      return !/unhealthy cluster|in sync with leader/.test(await result.catch(String));
    }, args.join(' '));
    return await result;
  }

  async add(name: string, how: 'ctl' | 'patiently', ...flags: string[]): Promise<Added> {
    const { programs, members } = this.#cluster;
    const dir = dirname(members[0]?.dataDir ?? '');
    const ports = [await freePort(), await freePort()] as const;
    const member = new EtcdMember(name, programs.etcd, dir, onLoopback(...ports), [
      '--unsafe-no-fsync',
    ]);
    this.#added.push(member);
    const output = await this[how](
      'member',
      'add',
      name,
      `--peer-urls=${member.peerUrl}`,
      ...flags,
    );
    const [, id = '', initialCluster = ''] = /Member +(\w+).*_CLUSTER="(.*?)"/s.exec(output) ?? [];
    return { member, id, initialCluster };
  }

  async start({ member, initialCluster }: Added): Promise<void> {
    member.start([`--initial-cluster=${initialCluster}`, '--initial-cluster-state=existing']);
    const read = () => this.#ctlAt([member], ['get', 'key', '--consistency=s']);
    await until(async () => (await read()) !== '', `${member.name} to serve`);
  }

  async grow(name: string): Promise<void> {
    const added = await this.add(name, 'patiently');
    await this.start(added);
    this.members.push(added.member);
  }

  async removeOldest(how: 'ctl' | 'patiently'): Promise<void> {
    const member = this.members.shift();
    const [id = ''] = (await this.list()).find(fields => fields[2] === member?.name) ?? [];
    member?.expectExit();
    await this[how]('member', 'remove', id);
    await member?.stop('SIGKILL');
  }

  async list(): Promise<string[][]> {
    const lines = (await this.ctl('member', 'list')).trim().split('\n');
    return lines.map(line => line.split(', '));
  }

  async untilListed(count: number): Promise<void> {
    await until(async () => (await this.list()).length === count, `${count} members`);
  }

  async replicatesTo(standby: Site): Promise<void> {
    await until(async () => (await this.ctl('put', 'key', 'value')) === 'OK\n', 'a write');
    await until(async () => {
      const members = [...this.members, ...standby.members];
      const lines = (await this.#ctlAt(members, ['endpoint', 'hashkv'])).trim().split('\n');
      return new Set(lines.map(line => line.split(', ')[1])).size === 1;
    }, 'equal hashes');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#added.map(member => member.stop('SIGKILL')));
  }

  #ctlAt(members: readonly EtcdMember[], args: readonly string[]): Promise<string> {
    const endpoints = members.map(({ clientUrl }) => clientUrl);
    return this.#cluster.etcdctl(['--command-timeout=30s', ...args], undefined, endpoints);
  }
}

async function startInstance(pair: OrdinaryPair): Promise<Syncer> {
  const instance = await pair.createInstance();
  onTestFailed(() => void process.stderr.write(instance.output.slice(-4_000)));
  instance.start();
  return instance;
}

for (const minor of firstRelease(['3.5', '3.6', '3.7'])) {
  const programs = await binariesFor(minor);

  nightlyTest('drill')(
    `a standby of ${minor} grows and shrinks, and survives a member that never starts`,
    async () => {
      await using pair = await OrdinaryPair.start({ programs, size: 1 });
      await using a = new Site(pair.a);
      await using b = new Site(pair.b);
      const syncer = await startInstance(pair);
      await a.replicatesTo(b);
      await syncer.caughtUp();

      const mistyped = await b.add('mistyped', 'patiently');
      await a.replicatesTo(b);
      await syncer.until(({ verdict }) => verdict?.text.includes(mistyped.id) === true);
      await b.ctl('member', 'remove', mistyped.id);
      await b.untilListed(3);
      const taken = `--peer-urls=${b.members[0]?.peerUrl}`;
      await expect(b.ctl('member', 'add', 'twin', taken)).rejects.toThrow('already exists');

      // As kubeadm does it.
      await expect(a.add('refused', 'patiently', '--learner')).rejects.toThrow('too many learner');
      const learner = await b.add('b2', 'ctl', '--learner');
      await b.start(learner);
      expect((await pair.run(syncer, 'switchover', '--dry-run')).output).toContain('has a learner');
      await b.ctl('member', 'promote', learner.id);
      b.members.push(learner.member);
      await b.grow('b3');
      await a.replicatesTo(b);
      expect(new Set((await b.list()).map(([, , name]) => name)).size).toBe(7);

      await b.removeOldest('patiently');
      await b.removeOldest('ctl');
      await b.untilListed(3);
      expect(syncer.output).not.toMatch(/starting a new session|STANDBY_CHANGE_REFUSED/);
      await pair.operate(syncer, 'switchover');

      await a.add('mistyped', 'patiently');
      await b.replicatesTo(a);
      expect(await pair.succeed(syncer, 'promote', '--accept-loss', '--json')).toContain(
        'removes it',
      );
      expect(await a.list()).toHaveLength(1);
      expect(await a.ctl('put', 'key', 'value')).toBe('OK\n');
    },
    300_000,
  );

  test(`a member of ${minor} joins although it is restarted before its first snapshot`, async () => {
    await using pair = await OrdinaryPair.start({ programs, size: 1 });
    await using a = new Site(pair.a);
    await using b = new Site(pair.b);
    const syncer = await startInstance(pair);
    await a.replicatesTo(b);
    await syncer.caughtUp();
    const added = await b.add('b2', 'patiently');
    const { member, initialCluster } = added;
    await syncer.kill('SIGTERM');
    member.start([`--initial-cluster=${initialCluster}`, '--initial-cluster-state=existing']);
    await until(async () => (await fetch(`${member.peerUrl}/version`)).ok, 'the peer port');
    await member.stop('SIGKILL');

    syncer.start();
    await b.start(added);
    b.members.push(member);
    await a.replicatesTo(b);
  }, 300_000);
}
