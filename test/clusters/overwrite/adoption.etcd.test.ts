// @module-tag ci
// @module-tag data-safety

import { pino } from 'pino';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type Context, contextOf } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import type { AdoptOptions } from '../../../src/modes/commands.ts';
import { adoptDestination } from '../../../src/replica/adopt/adopt.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { headerOf, OrdinaryPair } from '../../replica/kit/ordinary-pair.ts';

/* `adopt` fences a running cluster, which must not be the primary. */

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
  const confirmPrimary = (side: keyof typeof ids) =>
    pair.succeed(instance, 'promote', `--confirm-primary=${ids[side]}`, '--accept-loss');
  return { pair, adopt, replicate, confirmPrimary };
}

describe('the guard before a fence', () => {
  test('adopts the primary only with --force, and after a warning', async () => {
    const { pair, adopt, replicate, confirmPrimary } = await setUp();
    const confirm = async (): Promise<void> => void (await confirmPrimary('b'));
    await expect(adopt({ force: true, confirm })).rejects.toThrow('unlike in the confirmed plan');
    await pair.expectRefusal(await pair.createInstance(), NAMED, 'run');
    await expect(adopt()).rejects.toThrow(NAMED);

    expect(await adopt({ force: true })).toMatchObject({
      warnings: expect.arrayContaining([expect.stringContaining(NAMED)]),
    });
    await replicate();
    await confirmPrimary('a');
  });
});
