import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { restoreAll } from '../kit/new-standby.ts';
import { Program } from '../kit/program.ts';
import type { Syncer } from '../kit/syncer.ts';

export async function run(...args: string[]) {
  await using program = new Program(args);
  const code = await program.exited();
  return { code, stdout: program.stdout, stderr: program.stderr };
}

export async function succeed(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(...args);
  expect(code, stderr).toBe(0);
  return stdout;
}

/** Returns the error message. */
export async function fail(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(...args);
  expect(code, stdout + stderr).toBe(3);
  return stderr;
}

/** Returns the output of an undo that leaves keys out. */
export async function skip(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(...args);
  expect([code, stderr]).toEqual([3, expect.stringContaining('HISTORY_NOT_RESTORED')]);
  return stdout;
}

export async function listed(...args: string[]) {
  const lines = (await succeed('history', '--json', ...args)).trim().split('\n');
  return lines.map(line => JSON.parse(line));
}

/** Runs a write with etcdctl, and returns its revision. */
export async function write(cluster: EtcdCluster, ...args: string[]): Promise<number> {
  return JSON.parse(await cluster.etcdctl([...args, '-w', 'json'])).header.revision;
}

/** Waits until the history covers this moment, in as many windows. */
export async function untilRecorded(syncer: Syncer, windows = 1): Promise<void> {
  const nowMs = Date.now();
  await syncer.until(
    ({ history }) =>
      history?.windows.length === windows &&
      Date.parse(history.windows.at(-1)?.to ?? '') > nowMs + 1_000,
    120_000,
  );
}

/** Runs `restore` and the command that it prints, which keeps the revision unless `isBumped`. */
export function startRestored(
  programs: EtcdBinaries,
  args: readonly string[],
  { isBumped = false, ctlFlags = [] as string[] } = {},
): Promise<EtcdCluster> {
  return EtcdCluster.start({
    programs,
    ctlFlags,
    flags: ['--heartbeat-interval=10', '--election-timeout=100'],
    prepare: async members => {
      const out = `--out=${join(dirname(members[0]?.dataDir ?? ''), 'restored.db')}`;
      const cluster = `--initial-cluster=${members.map(each => `${each.name}=${each.peerUrl}`)}`;
      const { commands } = JSON.parse(await succeed('restore', '--json', out, cluster, ...args));
      const restore = commands.map((text: string) =>
        isBumped ? text : text.replace(/\\\s+--bump-revision.*/s, ''),
      );
      await restoreAll(programs, { restore, run: '' }, members);
    },
  });
}
