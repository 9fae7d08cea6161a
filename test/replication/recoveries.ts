import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import type { EtcdCluster, EtcdMember } from '../kit/cluster.ts';
import { runCommand } from '../kit/run-command.ts';
import type { Syncer } from '../kit/syncer.ts';
import { snapshotTool, toolEnvironment } from '../storage/snapshot/restored.ts';

/** Kills all members of a source at once, and brings the first one back alone. */
export type Recovery = (source: EtcdCluster, backup: string) => Promise<void>;

/** Saves a snapshot next to the members' data directories, and returns its path. */
export async function backUp(source: EtcdCluster): Promise<string> {
  const [member] = source.members;
  if (member === undefined) throw new Error('no member');
  const file = join(dirname(member.dataDir), 'backup.db');
  await source.etcdctl(['snapshot', 'save', file], undefined, [member.clientUrl]);
  return file;
}

/** The cluster token that the members of a test's source were started with. */
const tokenOf = ({ dataDir }: EtcdMember): string => dirname(dataDir);

async function killAll(source: EtcdCluster): Promise<EtcdMember> {
  await Promise.all(source.members.map(member => member.stop('SIGKILL')));
  const [survivor] = source.members;
  if (survivor === undefined) throw new Error('no member');
  return survivor;
}

/** The restore flags that etcd's guide recommends, so that clients notice the restore. */
export const BUMP = ['--bump-revision=1000000000', '--mark-compacted'];

/** @param extraFlags additional flags for `snapshot restore` */
export function restoredWith(
  programs: EtcdBinaries,
  token = tokenOf,
  extraFlags: readonly string[] = [],
): Recovery {
  return async (source, backup) => {
    const member = await killAll(source);
    const { name, dataDir, peerUrl } = member;
    rmSync(dataDir, { recursive: true });
    const flags = [
      `--name=${name}`,
      `--data-dir=${dataDir}`,
      `--initial-cluster=${name}=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster-token=${token(member)}`,
      ...extraFlags,
    ];
    await runCommand(snapshotTool(programs), ['snapshot', 'restore', backup, ...flags], {
      env: toolEnvironment(),
    });
    member.start();
  };
}

/** Restarts etcd-syncer whenever it exits, as a service manager does. */
export class Supervisor implements AsyncDisposable {
  #isStopped = false;
  readonly #syncer: Syncer;
  readonly #running: Promise<void>;

  constructor(syncer: Syncer) {
    this.#syncer = syncer;
    this.#running = this.#run();
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      this.#syncer.start();
      await this.#syncer.exited();
      if (!this.#isStopped) await sleep(500);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#syncer.kill();
    await this.#running;
  }
}
