import { Condition } from '../base/util/condition.ts';
import { formatCountOf } from '../base/util/units.ts';
import { type Cluster, sourceCluster } from '../clusters/cluster.ts';
import type { Context } from '../config/context.ts';
import { SOURCE_PROBE_MS } from './source-wait.ts';
import { readStoredRevision } from './stored-revision.ts';
import type { RevisionReport } from './types.ts';

/** Tracks the source's revision at its client ports, which may work while its peer ports do not. */
export class SourceRevision implements Disposable {
  readonly #source: Pick<Cluster, 'endpoints' | 'revisionAt'>;
  readonly #clusterId: bigint;
  readonly #closed = new AbortController();
  /** An endpoint is asked again only after it has answered, so a lost site is waited for once. */
  readonly #toAsk: string[];
  readonly #stored: Promise<number | undefined> | undefined;
  #highest: number | undefined;

  constructor(
    source: Pick<Cluster, 'endpoints' | 'revisionAt'>,
    clusterId: bigint,
    stored?: Promise<number | undefined>,
  ) {
    this.#stored = stored;
    this.#source = source;
    this.#clusterId = clusterId;
    this.#toAsk = [...source.endpoints];
  }

  /** Returns the highest revision so far, if any. A late answer counts for the next call. Never rejects. */
  async read(): Promise<RevisionReport | undefined> {
    const endpoints = this.#toAsk.splice(0);
    const answered = new Condition();
    let pending = endpoints.length;
    for (const endpoint of endpoints)
      void this.#ask(endpoint).then(() => {
        pending -= 1;
        answered.notify();
      });
    await answered.until(() => pending === 0, { timeoutMs: SOURCE_PROBE_MS });
    const revision = Math.max((await this.#stored) ?? 0, this.#highest ?? 0);
    return revision > 0 ? { revision, responds: this.#highest !== undefined } : undefined;
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
  }

  async #ask(endpoint: string): Promise<void> {
    // Clients may also have seen the revision of a member that has since lost its leader.
    const search = { requiresLeader: false, signal: this.#closed.signal };
    const answer = await this.#source.revisionAt(endpoint, this.#clusterId, search);
    if (answer === undefined) return;
    this.#highest = Math.max(this.#highest ?? 0, answer.revision);
    this.#toAsk.push(endpoint);
  }
}

export function trackSourceRevision(context: Context, clusterId: bigint): SourceRevision {
  const stored = readStoredRevision(context, clusterId);
  return new SourceRevision(sourceCluster(context), clusterId, stored);
}

/** Reads it once, for a dry run. */
export async function readSourceRevision(
  context: Context,
  clusterId: bigint,
): Promise<RevisionReport | undefined> {
  using source = trackSourceRevision(context, clusterId);
  return await source.read();
}

/**
 * Completes the sentence "The primary is ...".
 *
 * @param replicated the source revision that the standby has; 0 if that is unknown
 */
export function describeLead(revision: number, replicated: number): string {
  return replicated > 0 && revision > replicated
    ? `${formatCountOf(revision - replicated, 'revision')} ahead of the standby`
    : `at revision ${revision}`;
}

/** A dry run's warning about a source that responds, or last responded, only at its client ports. */
export function warnOfLead(
  { revision, responds }: RevisionReport,
  replicated = 0,
): string | undefined {
  if (!responds && revision <= replicated) return undefined;
  if (revision < replicated)
    return `the primary is at revision ${revision}, below the ${replicated} that has been replicated: if it was restored from a backup, a failover loses its writes since then`;
  const lead = describeLead(revision, replicated);
  if (!responds)
    return `the primary was ${lead} when it last responded at a client port: a failover loses the writes that have not arrived`;
  return `the primary still responds at a client port, and is ${lead}: check its quorum and its peer ports first, because a failover loses the writes that have not arrived`;
}
