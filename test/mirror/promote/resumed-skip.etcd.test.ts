// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { backdateOutage } from '../../kit/outage.ts';
import { until } from '../../kit/until.ts';
import { revisionOf, startPair } from '../../replication/rehearsal-kit.ts';

const RATE = 10;

test.each([
  { seconds: 1_200, isCovered: true },
  { seconds: 10_000_000, isCovered: false },
])(
  'a failover that resumes after $seconds s covers that time, or warns',
  async ({ seconds, isCovered }) => {
    await using pair = await startPair(['--after-promote']);
    const { source, standby, syncer } = pair;
    await source.etcdctl(['put', 'a', '1']);
    syncer.start();
    await syncer.caughtUp();
    await Promise.all([syncer.kill(), source.members[0]?.stop('SIGKILL')]);
    backdateOutage(syncer.dataDir, 500, RATE);
    {
      await using first = pair.start(['promote', '--accept-loss', '--bump-limit=120']);
      await until(() => first.stderr.includes('raising the revision'), 'the promotion record');
    }
    const stored = await standby.etcdctl(['get', '__etcd_syncer__/', '--prefix']);
    const [, key = '', value = ''] = /(.*)\n(.*"caught_up_ms".*)/.exec(stored) ?? [];
    expect(value).not.toContain('open_ms');
    const backdated = value.replace(/(?<="caught_up_ms":)\d+/, `${Date.now() - 1_000 * seconds}`);
    await standby.etcdctl(['put', key, backdated]);

    syncer.start();
    await syncer.until(({ phase }) => phase === 'promoted');
    const { promotion } = await syncer.status();
    expect((await revisionOf(standby)) > RATE * seconds).toBe(isCovered);
    expect(promotion?.warnings.some(({ code }) => code === 'DEST_REVISION_LOW')).toBe(!isCovered);
    const [rewritten] = JSON.parse(await standby.etcdctl(['get', 'a', '-w=json'])).kvs;
    expect(rewritten.mod_revision > RATE * seconds).toBe(isCovered);
  },
);
