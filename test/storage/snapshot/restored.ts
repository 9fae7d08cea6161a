import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { EtcdMember, onLoopback } from '../../kit/cluster.ts';
import { freePort } from '../../kit/ports.ts';
import { runCommand } from '../../kit/run-command.ts';

/** The binary that provides `snapshot restore` and `snapshot status` in a release. */
export const snapshotTool = (programs: EtcdBinaries): string =>
  programs.etcdutl ?? programs.etcdctl;

/**
 * A clean environment for etcd's tools. `etcdctl` is pinned to the v3 API and inherits no other
 * variables.
 */
export const toolEnvironment = (): NodeJS.ProcessEnv => ({
  PATH: process.env.PATH,
  ETCDCTL_API: '3',
});

/**
 * An etcd member started from a snapshot that the release's own tool restored, with hash
 * verification.
 */
export class RestoredMember {
  readonly member: EtcdMember;
  readonly #dir: string;

  private constructor(member: EtcdMember, dir: string) {
    this.member = member;
    this.#dir = dir;
  }

  static async start(
    programs: EtcdBinaries,
    file: string,
    flags: readonly string[] = [],
  ): Promise<RestoredMember> {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-restored-'));
    const [client, peer] = [await freePort(), await freePort()];
    const cluster = `r0=http://127.0.0.1:${peer}`;
    await runCommand(
      snapshotTool(programs),
      [
        'snapshot',
        'restore',
        file,
        '--name=r0',
        `--data-dir=${join(dir, 'r0')}`,
        `--initial-cluster=${cluster}`,
        `--initial-advertise-peer-urls=http://127.0.0.1:${peer}`,
        ...flags,
      ],
      { env: toolEnvironment() },
    );
    const args = [`--initial-cluster=${cluster}`];
    const member = new EtcdMember('r0', programs.etcd, dir, onLoopback(client, peer), args);
    member.start();
    return new RestoredMember(member, dir);
  }

  /** Path of the member's database. Read it only after the member has stopped. */
  get database(): string {
    return join(this.#dir, 'r0', 'member', 'snap', 'db');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.member.stop('SIGKILL');
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
