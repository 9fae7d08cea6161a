import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { runCommand } from '../../kit/run-command.ts';

/** A program and its arguments. */
export type CommandLine = readonly [string, ...string[]];

/** A minimal Debian system in a temporary directory. It shares the host's network. */
export class DebianRoot {
  readonly #dir: string;

  private constructor(dir: string) {
    this.#dir = dir;
  }

  /** @param packages what to install besides the base system and libatomic, which Node.js needs */
  static async create(packages: readonly string[] = []): Promise<DebianRoot> {
    // /tmp is often mounted with nodev, which debootstrap refuses.
    const root = new DebianRoot(await mkdtemp('/var/tmp/etcd-syncer-root-'));
    try {
      // In a namespace of its own, debootstrap cannot leave mounts behind.
      await runCommand('unshare', [
        '--mount',
        'debootstrap',
        '--variant=minbase',
        `--include=${['libatomic1', ...packages].join()}`,
        'bookworm',
        root.#dir,
      ]);
      await root.run('chmod', '755', '/');
      return root;
    } catch (error) {
      await root[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Translates a path inside the root to a path on the host. */
  path(inside: string): string {
    return join(this.#dir, inside);
  }

  /** Wraps a command so that it runs inside the root, without the host's environment. */
  command(...words: readonly string[]): CommandLine {
    return [
      'unshare',
      '--mount-proc',
      `--root=${this.#dir}`,
      'env',
      '-i',
      'PATH=/usr/sbin:/usr/bin',
      ...words,
    ];
  }

  run(...words: readonly string[]): Promise<string> {
    const [program, ...args] = this.command(...words);
    return runCommand(program, args);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.#dir, { recursive: true });
  }
}
