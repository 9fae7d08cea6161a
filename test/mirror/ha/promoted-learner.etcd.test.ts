import { describe, expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { promoteStopped } from '../../kit/promoted-seat.ts';
import { isWarm, Replicas } from '../../kit/replicas.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const both = { source: release, destination: release };

describe('a source that lost quorum because the learner was made a voter', () => {
  test('recovers when the instance restarts and removes that member', async () => {
    await using replicas = await Replicas.start(both);
    const { source } = replicas;
    const writer = await replicas.startWriter(0);
    await promoteStopped({ source, syncer: writer });
    writer.start();
    expect(await writer.exited()).toBe(3);
    expect(writer.output).toContain('SEAT_PROMOTED');
    await source.etcdctl(['put', 'after', 'promotion']);
    expect(await source.etcdctl(['member', 'list'])).not.toContain(writer.peerUrl);
  });

  test('also recovers if another instance has taken over, which exits first', async () => {
    await using replicas = await Replicas.start(both);
    const { source } = replicas;
    const writer = await replicas.startWriter(0);
    const standby = replicas.at(1);
    standby.start();
    await standby.until(isWarm);
    await promoteStopped({ source, syncer: writer });
    expect(await standby.exited()).toBe(3);
    expect(standby.output).toContain('SEAT_PROMOTED');
    writer.start();
    expect(await writer.exited()).toBe(3);
    await source.etcdctl(['put', 'after', 'promotion']);
    expect(await source.etcdctl(['member', 'list'])).not.toContain(writer.peerUrl);
  });
});
