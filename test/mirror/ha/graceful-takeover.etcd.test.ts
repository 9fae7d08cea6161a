import { describe, expect, test, vi } from 'vitest';
import { CheckpointWatch } from '../../drills/checkpoint-watch.ts';
import { availableReleases } from '../../kit/binaries.ts';
import { fill } from '../../kit/bulk.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { Load, PAUSE_MS } from '../../kit/load.ts';
import { isWarm, isWriting, Replicas } from '../../kit/replicas.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

/** Counts the keys attached to a lease. `id` is in signed decimal, as etcd3 prints it. */
async function keysOfLease(cluster: EtcdCluster, id: string): Promise<string> {
  const hex = BigInt.asUintN(64, BigInt(id)).toString(16);
  const printed = await cluster.etcdctl(['lease', 'timetolive', hex, '--keys', '-w', 'json']);
  const { keys } = JSON.parse(printed) as { readonly keys?: readonly string[] | null };
  return String(keys?.length ?? 0);
}

/**
 * Preloaded to make the state slow to close after SIGTERM, as it is while a passive instance is
 * copying it.
 */
const SLOW_TO_CLOSE = `
import { Store } from '${new URL('../../../dist/storage/state/store.js', import.meta.url)}';
const { close } = Store.prototype;
process.once('SIGTERM', () => {
  Store.prototype.close = async function () {
    await new Promise(resolve => setTimeout(resolve, 15_000));
    await close.call(this);
  };
});
`;

describe('an active instance', () => {
  test('allows a takeover before it has closed its state', async () => {
    await using replicas = await Replicas.start({ source: release, destination: release });
    const preload = `data:text/javascript,${encodeURIComponent(SLOW_TO_CLOSE)}`;
    vi.stubEnv('NODE_OPTIONS', `--import=${preload}`);
    // The preload patches the compiled module, so the joined program cannot be used.
    vi.stubEnv('JOINED_PROGRAM', undefined);
    const starting = replicas.startWriter(0);
    vi.unstubAllEnvs();
    const writer = await starting;
    const standby = replicas.at(1);
    standby.start();
    await standby.until(isWarm);
    const ended = writer.kill('SIGTERM');
    await standby.until(status => status.ha?.role === 'writer');
    expect(writer.isRunning).toBe(true);
    expect(await ended).toBe(0);
  });

  test('hands over its learner on a graceful stop if the instances share a peer URL', async () => {
    await using replicas = await Replicas.start({
      source: release,
      destination: release,
      sharesUrl: true,
    });
    const { endpoints } = replicas.source;
    const writer = await replicas.startWriter(0);
    const standby = replicas.at(1);
    standby.start();
    await standby.until(isWarm);
    await fill({ endpoints, from: 0, to: 300 }, number => `value ${number}`);
    const before = await replicas.seats();
    expect(await writer.kill('SIGTERM')).toBe(0);
    await standby.until(isWriting, 60_000);
    expect(await replicas.seats()).toEqual(before);
    expect(await replicas.settledDifferences()).toEqual([]);
    expect(standby.output).not.toContain('LOG_LOST');
    // Hand it back.
    writer.start();
    await writer.until(isWarm);
    expect(await standby.kill('SIGTERM')).toBe(0);
    await writer.until(isWriting, 60_000);
    expect(await replicas.seats()).toEqual(before);
    expect(await replicas.settledDifferences()).toEqual([]);
  });

  test('has its learner replaced after SIGKILL, even if the peer URL is shared', async () => {
    await using replicas = await Replicas.start({
      source: release,
      destination: release,
      sharesUrl: true,
    });
    const writer = await replicas.startWriter(0);
    const standby = replicas.at(1);
    standby.start();
    await standby.until(isWarm);
    const before = await replicas.seats();
    await writer.kill('SIGKILL');
    await standby.until(isWriting, 60_000);
    const after = await replicas.seats();
    expect(after.map(({ url }) => url)).toEqual(before.map(({ url }) => url));
    expect(after.map(({ id }) => id)).not.toEqual(before.map(({ id }) => id));
    expect(await replicas.settledDifferences()).toEqual([]);
  });

  test('that was frozen during a takeover writes nothing when it wakes, and becomes passive', async () => {
    await using replicas = await Replicas.start({ source: release, destination: release });
    await using watch = await CheckpointWatch.start(replicas.destination.endpoints);
    const { endpoints } = replicas.source;
    const writer = await replicas.startWriter(0);
    const standby = replicas.at(1);
    standby.start();
    await standby.until(isWarm);
    await using load = new Load({ endpoints, seed: 1, pauseMs: PAUSE_MS });
    await standby.until(({ ha }) => (ha?.standby?.durable ?? 0) > 100);
    writer.signal('SIGSTOP');
    await standby.until(isWriting, 60_000);
    writer.signal('SIGCONT');
    await writer.until(status => isWarm(status) && status.ha?.writer?.name === 'r1', 60_000);
    await load.stop();
    // Requests buffered in its sockets are sent when it wakes. A lease grant cannot be fenced, so
    // it may leave an empty lease, which expires.
    const left = (await replicas.settledDifferences(20_000)).flatMap(
      text => /^lease (-?\d+) is left over$/.exec(text)?.[1] ?? text,
    );
    for (const id of left) {
      expect(id).toMatch(/^-?\d+$/);
      expect(await keysOfLease(replicas.destination, id)).toBe('0');
    }
    await watch.complete();
    // A write by the frozen instance after its successor's first write would count as a fault.
    expect(watch.faults()).toEqual([]);
    expect(watch.writers).toBe(2);
    // It may first notice either that another instance is active or that its learner was removed.
    expect(writer.output).toMatch(/DEST_FENCED|SEAT_REMOVED/);
    expect(writer.output).toContain('standing by again');
    expect((await replicas.seats()).map(({ url }) => url)).toEqual([standby.peerUrl]);
  });

  test('keeps its learner and keeps receiving entries while the destination is down', async () => {
    await using replicas = await Replicas.start({ source: release, destination: release });
    const { endpoints } = replicas.source;
    const writer = await replicas.startWriter(0);
    const standby = replicas.at(1);
    standby.start();
    await standby.until(isWarm);
    const before = await replicas.seats();
    const [member] = replicas.destination.members;
    await member?.stop('SIGKILL');
    await writer.until(() => writer.output.includes('our leadership has lapsed'));
    const { positions } = await writer.status();
    await fill({ endpoints, from: 0, to: 300 }, number => `value ${number}`);
    await writer.until(status => status.positions.durable > positions.durable);
    const { durable } = (await writer.status()).positions;
    await standby.until(status => (status.ha?.standby?.durable ?? 0) >= durable);
    expect(await replicas.seats()).toEqual(before);
    member?.start();
    await replicas.destination.ready();
    expect(await replicas.settledDifferences()).toEqual([]);
    expect(await replicas.seats()).toHaveLength(1);
  });
});
