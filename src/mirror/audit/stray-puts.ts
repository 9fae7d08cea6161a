import * as z from 'zod';
import type { ByteString } from '../../base/model/bytes.ts';
import { isWrittenBySubscriber } from '../../base/model/dubbo.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { AuditStatus } from '../../status/audit-status.ts';
import type { Change } from '../../old-source/change.ts';
import type { Evidence } from '../../storage/data-dir/evidence-file.ts';
import type { States } from './suspects.ts';

/** Each may cost a request, and one put by a client is enough for a warning. */
const MAX_CANDIDATES = 8;

export const STRAY_PUT = z.object({ key: z.string(), atMs: z.number() });
export type StrayPut = z.infer<typeof STRAY_PUT>;

/**
 * Notices clients that a failback has left behind at the destination, by their puts of keys that are
 * in the pair's scope, but that the source lacks. `Suspects` covers the keys that it has.
 */
export class StrayPuts {
  readonly #filter: KeyFilter;
  readonly #states: States;
  /** One key for each revision. */
  readonly #candidates = new Map<number, ByteString>();
  readonly #evidence: Evidence<StrayPut>;
  #latest: StrayPut | undefined;

  constructor(filter: KeyFilter, states: States, evidence: Evidence<StrayPut>) {
    this.#evidence = evidence;
    this.#filter = filter;
    this.#states = states;
  }

  get status(): AuditStatus['stray_put'] {
    if (this.#latest === undefined) return undefined;
    const { key, atMs } = this.#latest;
    return { key, seconds: Math.max(0, Date.now() - atMs) / 1_000 };
  }

  /** Continues with what an earlier process has noticed. */
  async restore(): Promise<void> {
    this.#latest ??= await this.#evidence.load();
  }

  /** Ignores deletions, because leases cause them too. */
  add({ key, value, revision }: Change): void {
    if (value === undefined || this.#candidates.size >= MAX_CANDIDATES) return;
    if (!this.#filter.isTarget(key) || isWrittenBySubscriber(key, value)) return;
    if (this.#states.resolved.getKeyHead(this.#filter.unmap(key)) === undefined)
      this.#candidates.set(revision, key);
  }

  /** @param isForeign a watch may deliver one of the pair's own writes before the writer has its response */
  async confirm(isForeign: (revision: number) => Promise<boolean>): Promise<void> {
    const candidates = [...this.#candidates].reverse();
    this.#candidates.clear();
    for (const [revision, key] of candidates) {
      if (!(await isForeign(revision))) continue;
      const put = { key: Buffer.from(key, 'latin1').toString(), atMs: Date.now() };
      await this.#evidence.save(put);
      this.#latest = put;
      return;
    }
  }
}
