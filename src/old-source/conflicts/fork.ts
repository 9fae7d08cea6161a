import type { KeyHead } from '../../base/model/changes.ts';

/*
 * The fork is the primary's last revision before it wrote anything that the saved cluster lacks. A
 * primary that was restored uses revisions a second time, so a revision alone does not say on which
 * side of the fork it is. This bounds the fork by the records of both clusters. Pure.
 */

export interface ForkBounds {
  /** Both clusters have the same writes up to this revision. */
  readonly earliest: number;
  /** They share no write after this one. */
  readonly latest: number;
}

type Write = Pick<KeyHead, 'createRevision' | 'modRevision' | 'version'>;

export class ForkSearch {
  readonly #savedRevision: number;
  readonly #shared: number[] = [];
  #firstUnshared = Number.POSITIVE_INFINITY;

  /** @param savedRevision the last revision that the saved records cover */
  constructor(savedRevision: number) {
    this.#savedRevision = savedRevision;
  }

  /** True if the records show that the saved history is not merely a part of the primary's. */
  get hasDiverged(): boolean {
    return Number.isFinite(this.#firstUnshared);
  }

  /** Notes a write that both clusters have, with the same key, revisions and value. */
  addShared(revision: number): void {
    this.#shared.push(revision);
  }

  /** Notes a write that only one of the clusters has. */
  addUnshared(revision: number): void {
    if (revision <= this.#savedRevision)
      this.#firstUnshared = Math.min(this.#firstUnshared, revision);
  }

  /** Notes the last write to one key at each cluster, if they differ. */
  addDifferent(one: Write, other: Write): void {
    const [older, newer] = one.modRevision < other.modRevision ? [one, other] : [other, one];
    this.addUnshared(mayPrecede(older, newer) ? newer.modRevision : older.modRevision);
  }

  /**
   * A client may repeat a lost write at the very same revision, so an equal write counts only if no
   * difference precedes it.
   *
   * @param limit a revision that the fork is known not to exceed
   */
  bounds(limit: number): ForkBounds {
    const latest = Math.min(limit, this.#firstUnshared - 1);
    const earliest = this.#shared.reduce(
      (highest, revision) => (revision <= latest ? Math.max(highest, revision) : highest),
      0,
    );
    return { earliest, latest };
  }
}

export function isSameWrite(one: Write, other: Write): boolean {
  return (
    one.modRevision === other.modRevision &&
    one.createRevision === other.createRevision &&
    one.version === other.version
  );
}

/** False if no history can have both writes. */
function mayPrecede(older: Write, newer: Write): boolean {
  if (older.createRevision !== newer.createRevision)
    return older.modRevision < newer.createRevision;
  return older.modRevision < newer.modRevision && older.version < newer.version;
}
