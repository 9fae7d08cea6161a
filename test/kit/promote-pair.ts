import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import { Pair, type PairOptions } from './pair.ts';
import { Program } from './program.ts';

export interface Promoted {
  readonly code: number | null;
  readonly status: PromotionStatus;
}

/** A Pair whose etcd-syncer has an admin token, with helpers that run `promote` against it. */
export class PromotePair {
  readonly pair: Pair;
  readonly #dir: string;
  readonly #token: string;
  readonly #programs: Program[] = [];

  private constructor(pair: Pair, dir: string, token: string) {
    this.pair = pair;
    this.#dir = dir;
    this.#token = token;
  }

  static async start(options: PairOptions): Promise<PromotePair> {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-token-'));
    const token = join(dir, 'token');
    writeFileSync(token, `${'0123456789abcdef'.repeat(2)}\n`, { mode: 0o600 });
    const syncerArgs = [`--http-token-file=${token}`, ...(options.syncerArgs ?? [])];
    return new PromotePair(await Pair.start({ ...options, syncerArgs }), dir, token);
  }

  /** Runs `promote --json` to completion. */
  async promote(args: readonly string[] = []): Promise<Promoted> {
    const program = this.startPromote(args);
    const code = await program.exited();
    return { code, status: reportOf(program, code) };
  }

  startPromote(args: readonly string[] = []): Program {
    const { source, destination, syncer } = this.pair;
    const program = new Program([
      'promote',
      '--json',
      `--source-endpoints=${source.endpoints.join(',')}`,
      `--dest-endpoints=${destination.endpoints.join(',')}`,
      `--data-dir=${syncer.dataDir}`,
      `--listen-peer-urls=${syncer.peerUrl}`,
      `--http-listen=${syncer.httpAddress}`,
      `--http-token-file=${this.#token}`,
      ...args,
    ]);
    this.#programs.push(program);
    return program;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // After a failed test, a promotion would wait for its destination until the whole run ends.
    for (const program of this.#programs) await program.kill();
    await this.pair[Symbol.asyncDispose]();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

/** Parses the output of `promote --json`. Throws if that is an error in place of a report. */
export function reportOf({ stdout, stderr }: Program, code: number | null): PromotionStatus {
  const report = JSON.parse(stdout || '{}');
  if (!('changed' in report || 'step' in report))
    throw new Error(`exit ${code}: ${stderr.slice(-3_000)}`);
  return report;
}
