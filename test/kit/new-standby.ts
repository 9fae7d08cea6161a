import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { EtcdBinaries } from './binaries-types.ts';
import { type ClusterOptions, EtcdCluster, type EtcdMember } from './cluster.ts';
import { type Build, Program } from './program.ts';
import { runCommand } from './run-command.ts';

/** The output of `bootstrap --standby-out --json`. */
export interface BootstrapOutput {
  readonly file: string;
  readonly index: number;
  readonly sourceRevision: number;
  readonly revision: number;
  readonly isAuthOn: boolean;
  readonly held: readonly string[];
  readonly commands: { readonly restore: readonly string[]; readonly run: string };
}

/** Runs `bootstrap` to write the database file for a new standby. */
export async function bootstrapStandby(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  build: Build = {},
): Promise<BootstrapOutput> {
  await using program = new Program(['bootstrap', '--json', ...args], env, build);
  const code = await program.exited();
  if (code !== 0) throw new Error(`bootstrap exited with ${code}:\n${program.stderr}`);
  return JSON.parse(program.stdout) as BootstrapOutput;
}

/**
 * Runs the printed restore command for each member, substituting the release's tool and the
 * member's data directory.
 */
export async function restoreAll(
  programs: EtcdBinaries,
  { restore }: BootstrapOutput['commands'],
  members: readonly EtcdMember[],
): Promise<void> {
  const tool = programs.etcdutl ?? programs.etcdctl;
  for (const [i, { dataDir }] of members.entries()) {
    const command = (restore[i] ?? '')
      .replace('etcdutl', tool)
      .replace('--data-dir=/var/lib/etcd', `--data-dir=${dataDir}`);
    await runCommand('sh', ['-c', command], {
      env: { PATH: process.env.PATH, ETCDCTL_API: '3' },
    });
  }
}

export interface RestoredStandby {
  readonly standby: EtcdCluster;
  readonly made: BootstrapOutput;
  /** How long it took to write the file. */
  readonly seconds: number;
}

/**
 * Starts a standby whose members are all restored from one file, using the commands that
 * `bootstrap` prints.
 *
 * @param args flags for `bootstrap`, in addition to those that describe the standby
 */
export async function startRestoredStandby(
  options: ClusterOptions & { readonly programs: EtcdBinaries },
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  build: Build = {},
): Promise<RestoredStandby> {
  let made: BootstrapOutput | undefined;
  let seconds = 0;
  const standby = await EtcdCluster.start({
    ...options,
    prepare: async members => {
      const out = join(dirname(members[0]?.dataDir ?? ''), 'standby.db');
      const cluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
      const standbyArgs = [`--standby-out=${out}`, `--initial-cluster=${cluster}`];
      const started = performance.now();
      made = await bootstrapStandby([...standbyArgs, ...args], env, build);
      seconds = (performance.now() - started) / 1_000;
      await restoreAll(options.programs, made.commands, members);
      rmSync(out);
      await options.prepare?.(members);
    },
  });
  if (made === undefined) throw new Error('bootstrap was not run for the standby');
  return { standby, made, seconds };
}
