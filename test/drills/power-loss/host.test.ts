// @module-tag nightly
// @module-tag drill

import { existsSync, readFileSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { runCommand } from '../../kit/run-command.ts';
import { until } from '../../kit/until.ts';
import { Host, type Outage } from './host.ts';

const OUTAGE: Outage = { writtenShare: 0, seed: 1, reboots: false };
const BOOT_ID = '/proc/sys/kernel/random/boot_id';

async function runOn({ machine }: Host, ...command: readonly string[]): Promise<string> {
  const [program = '', ...args] = [...machine.launcher, ...command];
  return await runCommand(program, args);
}

describe('a simulated host', { tags: ['power-loss'], timeout: 120_000 }, () => {
  test.each([
    [0, 'synced'],
    [1, 'synced, and more'],
  ])('with a share of %d of the unsynced pages, keeps "%s"', async (writtenShare, kept) => {
    await using host = await Host.start();
    const path = join(host.disk, 'file');
    await writeFile(path, 'synced', { flush: true });
    await writeFile(path, ', and more', { flag: 'a' });
    await host.cut({ ...OUTAGE, writtenShare });
    expect(readFileSync(path, 'utf8')).toBe(kept);
  });

  test('loses the data of a failed sync, although the next sync succeeds', async () => {
    await using host = await Host.start();
    const path = join(host.disk, 'file');
    {
      await using file = await open(path, 'w');
      await file.write('data');
      {
        await using _failure = await host.failSyncs();
        await expect(file.sync()).rejects.toThrow(/ENOSPC|EIO/);
      }
      await file.sync();
    }
    await host.cut(OUTAGE);
    expect(readFileSync(path, 'utf8')).not.toBe('data');
  });

  test('changes its boot ID only when it reboots', async () => {
    await using host = await Host.start();
    const first = await runOn(host, 'cat', BOOT_ID);
    await host.cut(OUTAGE);
    expect(await runOn(host, 'cat', BOOT_ID)).toBe(first);
    await host.cut({ ...OUTAGE, reboots: true });
    expect(await runOn(host, 'cat', BOOT_ID)).not.toBe(first);
  });

  test('refuses to cut another file system', async () => {
    await using host = await Host.start();
    await runOn(host, 'mount', '-t', 'tmpfs', 'other', host.disk);
    await expect(host.cut(OUTAGE)).rejects.toThrow('is not the file system in');
  });

  test('keeps its mounts private, and releases its folder and loop device', async () => {
    let folder: string;
    const listLoopDevices = (): Promise<string> => runCommand('losetup', ['--list']);
    {
      await using host = await Host.start();
      folder = dirname(host.disk);
      expect(await listLoopDevices()).toContain(basename(folder));
      expect(readFileSync('/proc/self/mounts', 'utf8')).not.toContain(folder);
    }
    expect(existsSync(folder)).toBe(false);
    await until(
      async () => !(await listLoopDevices()).includes(basename(folder)),
      'a free loop device',
    );
  });
});
