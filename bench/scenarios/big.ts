import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { prefixEnd } from '../../src/base/model/bytes.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { writePutOp } from '../../src/etcd/wire/txn-encode.ts';
import { LeaseOwner } from '../../test/drills/lease-owner.ts';
import { cpuSeconds } from '../measure.ts';
import { measureWrites } from '../measure-writes.ts';
import { benchKey, benchValue, forEachNumber, PREFIX } from '../raw-client.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';

const VALUES = 2_000;
const VALUE_BYTES = 100 * 1024;
const TXNS = 2_000;
const TXN_OPS = 128;
const DELETED = 100_000;
const LEASES = 100_000;
const LEASE_TTL = 60;
const IDLE_SECONDS = 20;
const IN_FLIGHT = 64;
const NO_KEYS = { keys: 0, valueBytes: 0 };

export const big: Scenario = {
  name: 'big',
  what: 'Large values, large transactions, a large delete and many leases: seconds from the first request at the source until everything has reached the destination.',
  compared: ['seconds', 'replica_cpu_s'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const variants = [
    [`values of ${VALUE_BYTES / 1024} KB`, largeValues, VALUES],
    [`transactions of ${TXN_OPS} puts`, largeTxns, TXNS],
    ['delete of a prefix', prefixDelete, DELETED],
    [`leases of ${LEASE_TTL} s`, manyLeases, LEASES],
  ] as const;
  await rounds(
    options,
    variants.map(([name, measure, count]) => ({
      name,
      isSyncer: true,
      measure: run => measure(run, Math.min(count, scaled(run, count, 100))),
    })),
  );
}

function largeValues(options: ScenarioOptions, count: number): Promise<Figures> {
  const value = Buffer.alloc(VALUE_BYTES, 'v');
  return measureWrites(options, NO_KEYS, async ({ source, destination }) => {
    await forEachNumber(0, count, IN_FLIGHT, number => source.put(benchKey(number), value));
    await until(async () => (await destination.count()) === count);
    return { mb: (count * VALUE_BYTES) / 1024 ** 2 };
  });
}

function largeTxns(options: ScenarioOptions, count: number): Promise<Figures> {
  return measureWrites(options, NO_KEYS, async ({ source, destination }) => {
    await forEachNumber(0, count, IN_FLIGHT, async number => {
      const request = new Writer(32 * 1024);
      for (let i = 0; i < TXN_OPS; i += 1) {
        const key = number * TXN_OPS + i;
        writePutOp(request, benchKey(key), benchValue(key), 0n);
      }
      await source.txn(request.finish());
    });
    await until(async () => (await destination.count()) === count * TXN_OPS);
    return { puts: count * TXN_OPS };
  });
}

function prefixDelete(options: ScenarioOptions, keys: number): Promise<Figures> {
  return measureWrites(options, { keys, valueBytes: 128 }, async ({ source, destination }) => {
    const request = new Writer().byteStringField(1, PREFIX);
    request.byteStringField(2, prefixEnd(PREFIX) ?? PREFIX);
    await source.call('KV/DeleteRange', request.finish());
    await until(async () => (await destination.count()) === 0);
    return { keys };
  });
}

/** Grants leases with one key each, only keeps them alive for a while, then revokes them all. */
function manyLeases(options: ScenarioOptions, count: number): Promise<Figures> {
  return measureWrites(
    options,
    NO_KEYS,
    async ({ sourceEndpoints, source, destination, replicaPid }) => {
      await using owner = await LeaseOwner.start(sourceEndpoints, LEASE_TTL);
      const started = performance.now();
      await forEachNumber(0, count, IN_FLIGHT, async number => {
        const id = BigInt(number + 1);
        const ttl = BigInt(LEASE_TTL);
        await source.call(
          'Lease/LeaseGrant',
          new Writer().int64Field(1, ttl).int64Field(2, id).finish(),
        );
        owner.own(String(id));
        const put = new Writer()
          .byteStringField(1, benchKey(number))
          .bytesField(2, benchValue(number));
        await source.call('KV/Put', put.int64Field(3, id).finish());
      });
      await until(async () => (await destination.count()) === (await source.count()));
      const grantSeconds = (performance.now() - started) / 1_000;
      const before = cpuSeconds(replicaPid);
      await sleep(IDLE_SECONDS * 1_000);
      const idleCpu = cpuSeconds(replicaPid) - before;
      const revoked = performance.now();
      let ran_out = 0;
      await forEachNumber(0, count, IN_FLIGHT, async number => {
        const id = BigInt(number + 1);
        owner.disown(String(id));
        try {
          await source.call('Lease/LeaseRevoke', new Writer().int64Field(1, id).finish());
        } catch (error) {
          // A keepalive can be late, because one machine runs all the processes.
          if (!String(error).includes('lease not found')) throw error;
          ran_out += 1;
        }
      });
      await until(async () => (await destination.count()) === 0);
      return {
        leases: count,
        ran_out,
        grants_per_s: count / grantSeconds,
        rest_cpu_share: idleCpu / IDLE_SECONDS,
        revokes_per_s: (1_000 * (count - ran_out)) / (performance.now() - revoked),
      };
    },
  );
}
