// @module-tag ci
// @module-tag data-safety

import { cpSync, existsSync, renameSync, rmSync, statSync } from 'node:fs';
import { pino } from 'pino';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { required } from '../../../src/base/util/required.ts';
import { type Context, contextOf } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { adoptionFile } from '../../../src/replica/records/adoption-record.ts';
import { switchoverFile } from '../../../src/replica/records/switchover-record.ts';
import { type AdoptOptions, adoptDestination } from '../../../src/replica/setup/adopt.ts';
import { Adoption } from '../../../src/replica/setup/steps.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { until } from '../../kit/until.ts';
import { headerOf, OrdinaryPair } from '../../replica/kit/ordinary-pair.ts';

/* `adopt` and a replica's failback both fence a running cluster, which must not be the primary. */

const NAMED = 'the primary record names the destination';

async function setUp() {
  const pair = await OrdinaryPair.start({ programs: await binariesFor('3.6') });
  onTestFinished(() => pair[Symbol.asyncDispose]());
  const instance = await pair.createInstance();
  await pair.a.etcdctl(['put', 'shared', '1']);
  const ids = { a: (await headerOf(pair.a)).id, b: (await headerOf(pair.b)).id };
  const flags = {
    mode: 'replica',
    join: true,
    sourceEndpoints: pair.a.endpoints.join(),
    destEndpoints: pair.b.endpoints.join(),
    dataDir: instance.dataDir,
    listenPeerUrls: instance.peerUrl,
  };
  const context: Context = contextOf(loadConfig(flags, {}), pino({ level: 'silent' }));
  const adopt = (options: Partial<AdoptOptions> = {}) =>
    adoptDestination(context, {
      overwrite: BigInt(`0x${ids.b}`),
      confirm: async () => undefined,
      signal: new AbortController().signal,
      ...options,
    });
  const replicate = async (): Promise<void> => {
    instance.start(['--after-promote']);
    await pair.expectReplication(pair.a);
    await instance.caughtUp();
  };
  const failOver = () => pair.succeed(instance, 'promote', '--accept-loss');
  const confirmPrimary = (side: keyof typeof ids) =>
    pair.succeed(instance, 'promote', `--confirm-primary=${ids[side]}`, '--accept-loss');
  return { pair, instance, ids, context, adopt, replicate, failOver, confirmPrimary };
}

describe('the guard before a fence', () => {
  test('adopts the primary only with --force, and after a warning', async () => {
    const { pair, adopt, replicate, confirmPrimary } = await setUp();
    const confirm = async (): Promise<void> => void (await confirmPrimary('b'));
    await expect(adopt({ force: true, confirm })).rejects.toThrow('unlike in the confirmed plan');
    await pair.expectRefusal(await pair.createInstance(), NAMED, 'run');
    await expect(adopt()).rejects.toThrow(NAMED);

    expect((await adopt({ force: true })).warnings.join()).toContain(NAMED);
    await replicate();
    await confirmPrimary('a');
  });

  test('prints a confirmation that works before and after the seeding', async () => {
    const { pair, instance, ids, replicate, failOver } = await setUp();
    await replicate();
    await failOver();
    await instance.kill();
    const report = await pair.succeed(
      instance,
      'adopt',
      `--overwrite=${ids.b}`,
      '--force',
      '--yes',
    );
    const printed = required(/`etcd-syncer (promote [^`]+)`/.exec(report)?.[1], 'the command');
    const confirm = () => pair.succeed(instance, ...printed.split(' '));

    expect(await confirm()).toContain(`Cluster ${ids.a} is the primary`);
    await replicate();
    expect(await pair.b.etcdctl(['get', '--prefix', ''])).toContain(
      `"primary":"${ids.a}","standby":"${ids.b}","cause":"confirmation","open":true`,
    );
    expect(await confirm()).toContain(`Cluster ${ids.a} is the primary`);
  });

  test.for(['overwrite', 'reseed'])(
    'resumes an adoption (%s) only behind its fence',
    async kind => {
      const { pair, instance, context, adopt, replicate, failOver } = await setUp();
      if (kind === 'reseed') {
        await replicate();
        await instance.kill();
      }
      const finish = vi.spyOn(Adoption.prototype, 'finish').mockResolvedValue();
      const { saved = '' } = await adopt().finally(() => finish.mockRestore());
      const file = adoptionFile(context.config.dataDir);
      const record = required(await file.read(), 'the record');
      expect(record).toMatchObject({ kind, step: 'preparing' });
      expect(await adopt()).toMatchObject({ adopted: true, saved });
      await replicate();
      await failOver();
      await instance.kill();

      await file.write(record);
      await expect(adopt()).rejects.toThrow('has been promoted');
      expect(await file.read()).toBeUndefined();
      expect(existsSync(saved)).toBe(true);
      await pair.b.etcdctl(['put', 'shared', '2']);

      // The last resort for a promotion that cannot be undone.
      expect((await adopt({ force: true })).warnings.join()).toContain(NAMED);
      await replicate();
    },
  );

  test('does not plan a failback to the confirmed primary', async () => {
    const { pair, instance, replicate, failOver, confirmPrimary } = await setUp();
    await replicate();
    await failOver();
    await confirmPrimary('a');
    const { output } = await pair.run(instance, 'failback', '--dry-run');
    expect(output).toContain('has become the primary again');
  });

  test('does not resume a failback after a later failover', async () => {
    const { pair, instance, context, replicate, failOver } = await setUp();
    const { dataDir } = instance;
    const copy = `${dataDir}-asleep`;
    onTestFinished(() => rmSync(copy, { recursive: true, force: true }));
    await replicate();
    await failOver();
    const failback = pair.run(instance, 'failback', '--yes');
    const isRecorded = async () =>
      !!(await switchoverFile(context.config.dataDir).read())?.failback;
    await until(isRecorded, 'the failback to begin');
    instance.signal('SIGSTOP');
    cpSync(dataDir, copy, { recursive: true, filter: path => !statSync(path).isSocket() });
    instance.signal('SIGCONT');
    expect(await failback).toMatchObject({ code: 0 });
    await failOver();
    await pair.a.etcdctl(['put', 'shared', '2']);

    await instance.kill();
    rmSync(dataDir, { recursive: true });
    renameSync(copy, dataDir);
    instance.start(['--after-promote']);
    await until(async () => !(await isRecorded()), 'the failback to end');
    await expect.poll(() => instance.output, { timeout: 10_000 }).toContain('the primary again');
    expect(await pair.a.etcdctl(['get', 'shared'])).toBe('shared\n2\n');
  });
});
