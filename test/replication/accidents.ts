import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import type { EtcdCluster, EtcdMember } from '../kit/cluster.ts';
import { runCommand } from '../kit/run-command.ts';
import type { Syncer } from '../kit/syncer.ts';
import { snapshotTool, toolEnvironment } from '../storage/snapshot/restored.ts';

/** All members of a source are lost at once, and the first one comes back alone. */
export type Accident = (source: EtcdCluster, backup: string) => Promise<void>;

/** A backup of now, beside the members' data directories. */
export async function backUp(source: EtcdCluster): Promise<string> {
  const [member] = source.members;
  if (member === undefined) throw new Error('no member');
  const file = join(dirname(member.dataDir), 'backup.db');
  await source.etcdctl(['snapshot', 'save', file], undefined, [member.clientUrl]);
  return file;
}

/** The cluster token that the members of a test's source were started with. */
const tokenOf = ({ dataDir }: EtcdMember): string => dirname(dataDir);

async function lose(source: EtcdCluster): Promise<EtcdMember> {
  await Promise.all(source.members.map(member => member.stop('SIGKILL')));
  const [left] = source.members;
  if (left === undefined) throw new Error('no member');
  return left;
}

/** What etcd's guide advises for a restore, so that clients notice it. */
export const BUMP = ['--bump-revision=1000000000', '--mark-compacted'];

/** @param more further flags of `snapshot restore` */
export function restoredWith(
  programs: EtcdBinaries,
  token = tokenOf,
  more: readonly string[] = [],
): Accident {
  return async (source, backup) => {
    const member = await lose(source);
    const { name, dataDir, peerUrl } = member;
    rmSync(dataDir, { recursive: true });
    const flags = [
      `--name=${name}`,
      `--data-dir=${dataDir}`,
      `--initial-cluster=${name}=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster-token=${token(member)}`,
      ...more,
    ];
    await runCommand(snapshotTool(programs), ['snapshot', 'restore', backup, ...flags], {
      env: toolEnvironment(),
    });
    member.start();
  };
}

export interface Lost {
  readonly how: string;
  readonly accident: Accident;
  /** For a source of one member that loses nothing: only the operator knows. */
  readonly isUnnoticed?: boolean;
}

/** As people get a source back that they have lost, each with a history of its own from then on. */
export function accidentsOf(programs: EtcdBinaries): readonly Lost[] {
  return [
    { how: 'restored with its token', accident: restoredWith(programs, tokenOf) },
    { how: 'restored with a new token', accident: restoredWith(programs, () => 'restored') },
    {
      how: 'set up anew with its flags',
      accident: async source => {
        const member = await lose(source);
        rmSync(member.dataDir, { recursive: true });
        member.start();
      },
    },
    {
      how: 'started with --force-new-cluster',
      accident: async source => (await lose(source)).start(['--force-new-cluster']),
      isUnnoticed: true,
    },
  ];
}

/** Starts a program again whenever it has ended, as the supervisor of a service does. */
export class Supervisor implements AsyncDisposable {
  #isOver = false;
  readonly #syncer: Syncer;
  readonly #running: Promise<void>;

  constructor(syncer: Syncer) {
    this.#syncer = syncer;
    this.#running = this.#run();
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      this.#syncer.start();
      await this.#syncer.exited();
      if (!this.#isOver) await sleep(500);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#syncer.kill();
    await this.#running;
  }
}
