import type { RevisionRange } from '../../../src/contract/status/old-source-status.ts';

/** The members have no Watch method. Each revision becomes a gap, which a failback has to fill. */
export class PrefixWatch {
  readonly reached: number;

  constructor(_client: unknown, after: number) {
    this.reached = after;
  }

  async open(): Promise<void> {}

  take(): readonly never[] {
    return [];
  }

  advance(revision: number): RevisionRange {
    return { from: this.reached + 1, to: revision };
  }

  [Symbol.dispose](): void {}
}
