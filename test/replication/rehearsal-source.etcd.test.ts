// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { firstVariant } from '../kit/nightly.ts';
import { bulkReadsAt, sumOfMetric } from '../kit/source-load.ts';
import { REHEARSE, run, startPair, UNDO } from './rehearsal-kit.ts';

/** The keys are long, so that even a scan without values would show. */
const KEY_BYTES = 50_000;
const KEYS = 10;
const SENT_BYTES = /^etcd_network_client_grpc_sent_bytes_total/;

test.for(firstVariant(['raft', 'watch']))(
  'a rehearsal and its undo read no data from a %s source',
  async kind => {
    await using pair = await startPair([`--source=${kind}`]);
    const { source, standby, syncer } = pair;
    for (let i = 0; i < KEYS; i += 1) await run(source, `put ${`k${i}`.padEnd(KEY_BYTES, 'x')} 1`);
    syncer.start();
    await syncer.caughtUp();
    await run(source, 'put last 1');
    await expect.poll(() => standby.etcdctl(['get', 'last']), { timeout: 30_000 }).not.toBe('');
    const [reads, sent] = [await bulkReadsAt(source), await sumOfMetric(source, SENT_BYTES)];

    await pair.command(REHEARSE);
    await run(standby, 'del k --prefix');
    await pair.command(UNDO);
    expect(await bulkReadsAt(source)).toEqual(reads);
    expect((await sumOfMetric(source, SENT_BYTES)) - sent).toBeLessThan((KEYS * KEY_BYTES) / 2);
    expect(JSON.parse(await standby.etcdctl(['get', 'k', 'l', '--limit=1', '-w=json'])).count).toBe(
      KEYS,
    );
  },
);
