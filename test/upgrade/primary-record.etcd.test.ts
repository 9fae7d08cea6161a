// @module-tag ci
// @module-tag data-safety

// Upgrades of the service and the gateway after a change of the primary.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect } from 'vitest';
import type { GatewayStatus } from '../../src/gateway/status.ts';
import { firstVariant } from '../kit/nightly.ts';
import { freePort } from '../kit/ports.ts';
import { until } from '../kit/until.ts';
import { expectReplicating } from './replica-checks.ts';
import { DATA, Sample } from './sample.ts';
import type { SampleServer } from './sample-server.ts';
import { savedValues } from './saved-writes.ts';
import { testFrom } from './test-from.ts';

const RELEASES = ['13de396', 'a609976', '5d14ad3'];

interface StoredRecord {
  readonly format: number;
  readonly epoch: number;
  readonly primary: string;
  readonly cause: string;
}

async function recordAt(server: SampleServer): Promise<StoredRecord | undefined> {
  const [stored] = (await server.keys('__etcd_syncer__/primary/')).values();
  return stored && JSON.parse(stored.value);
}

/** Returns how /status reports the destination's record, which must be that of a promotion. */
async function promotionIn({ destination }: Sample): Promise<object> {
  const primary = await destination.clusterId();
  const record = await recordAt(destination);
  expect(record).toMatchObject({ format: 1, primary, cause: 'promotion' });
  return { cluster_id: primary, epoch: record?.epoch, cause: 'promotion', open: true };
}

/** Returns the epoch that an interrupted switchover or undo has chosen. */
function pendingEpoch(sample: Sample): number {
  const text = readFileSync(join(sample.dataDir(), 'switchover.json'), 'utf8');
  const { pending, undo } = JSON.parse(text);
  const { epoch } = pending?.progress ?? undo.pending;
  expect(epoch).toBeTypeOf('number');
  return epoch;
}

describe.concurrent('primary record 1', () => {
  for (const name of firstVariant(['promoted', 'failed-over']))
    testFrom(RELEASES, `${name}: the service reports it, and writes no other`, async release => {
      await using sample = await Sample.restore(`${release}/${name}`);
      const expected = await promotionIn(sample);
      const syncer = await sample.run(0, ['--after-promote']);
      await until(async () => {
        expect((await syncer.status()).primary_record).toEqual(expected);
        return true;
      }, 'the record in the status');
      expect(await promotionIn(sample)).toEqual(expected);
    });
});

describe.concurrent('a resumed operation keeps the epoch in its switchover record', () => {
  for (const step of firstVariant(['claiming', 'promoting']))
    testFrom(RELEASES, `a switchover killed while ${step}`, async release => {
      await using sample = await Sample.restore(`${release}/switchover-${step}`);
      const epoch = pendingEpoch(sample);
      await expectReplicating(sample, await sample.run(), 1);
      expect(await recordAt(sample.destination)).toMatchObject({ epoch, cause: 'switchover' });
    });

  testFrom(RELEASES, 'the undo of a failover, killed while seeding', async release => {
    await using sample = await Sample.restore(`${release}/replica-undo-failover`);
    const epoch = pendingEpoch(sample);
    await expectReplicating(sample, await sample.run(), 0);
    await until(async () => (await recordAt(sample.source))?.cause === 'undo', "the undo's record");
    expect(await recordAt(sample.source)).toMatchObject({ epoch });
    expect(savedValues(sample)).toEqual(['promoted']);
  });
});

testFrom(
  RELEASES,
  'gateway state 1: a gateway that reaches only the old primary waits for the new one',
  async release => {
    await using sample = await Sample.restore(`${release}/gateway`);
    const { source, destination } = sample;
    const expected = await promotionIn(sample);
    await destination.stop();
    const [clients, http] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const flags = [`--listen-addr=${clients}`, `--metrics-addr=${http}`];
    void sample.command([
      'gateway',
      ...sample.clusterFlags,
      ...flags,
      `--data-dir=${sample.dataDir()}`,
    ]);
    const status = async () =>
      (await (await fetch(`http://${http}/status`)).json()) as GatewayStatus;
    await until(
      async () => (await status()).gateway.clusters.source.members.some(({ healthy }) => healthy),
      'the gateway to read the old primary',
    );
    expect((await status()).primary_record).toEqual(expected);
    expect((await status()).gateway.serving).not.toBe('source');

    await destination.startAndWait();
    const key = `${DATA}through-the-gateway`;
    const body = JSON.stringify({ key: btoa(key), value: btoa('yes') });
    const put = { method: 'POST', headers: { connection: 'close' }, body };
    await until(async () => (await fetch(`http://${clients}/v3/kv/put`, put)).ok, 'a write');
    expect((await destination.get(key))?.value).toBe('yes');
    expect(await source.get(key)).toBeUndefined();
  },
);
