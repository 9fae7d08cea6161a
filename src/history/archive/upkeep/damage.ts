import { type SourceFacts, trustedUpTo } from '../../store/source-facts.ts';
import { type Catalog, intactBasesOf } from '../catalog.ts';
import type { Damage, HeaderFields, SliceHeader } from '../format/header.ts';
import type { ArchivedBase } from '../format/names.ts';

/* Maintains the headers' list of damage, and answers what it leaves intact. Pure. */

/** Keeps a header within its size limit. */
const MAX_SPANS = 16;

/** Joins spans that touch. If too many remain, it joins the oldest, which only claims less. */
export function withDamage(known: readonly Damage[], added: Damage): Damage[] {
  const spans: Damage[] = [];
  const sorted = [...known, added].sort((a, b) => a.first - b.first || a.intact_ms - b.intact_ms);
  for (const span of sorted) {
    const before = spans.at(-1);
    const touches = before && !before.only_base && !span.only_base && span.first <= before.last + 1;
    if (touches) spans.splice(-1, 1, joined(before, span));
    else spans.push(span);
  }
  const [oldest, next, ...rest] = spans;
  return oldest && next && spans.length > MAX_SPANS ? [joined(oldest, next), ...rest] : spans;
}

/**
 * A slice's facts are encrypted, so its header must repeat where their mistakes end a replay. The span
 * begins after the last base before them.
 *
 * @param bases those of the slice's timeline, oldest first
 */
export function withMistakes(
  { damaged, began, number }: Pick<HeaderFields, 'damaged' | 'began' | 'number'>,
  facts: SourceFacts,
  bases: readonly ArchivedBase[],
): HeaderFields['damaged'] {
  const trusted = trustedUpTo(facts, bases[0]?.index ?? Number.POSITIVE_INFINITY);
  if (trusted === Number.POSITIVE_INFINITY) return damaged;
  const base = bases.findLast(({ index }) => index <= trusted);
  const first = base ? Math.min(base.announcer + 1, number) : began;
  return withDamage(damaged ?? [], { first, last: number, intact_ms: base?.timeMs ?? 0 });
}

function joined({ first, last, intact_ms, differs }: Damage, later: Damage): Damage {
  const span = { first, last: Math.max(last, later.last), intact_ms };
  return differs || later.differs ? { ...span, differs: true } : span;
}

export function hasDamagedSlice(damaged: readonly Damage[], from: number, to = from): boolean {
  return damaged.some(({ first, last, only_base }) => !only_base && first <= to && last >= from);
}

/** Oldest first, through all timelines. */
export function intactBases(catalog: Catalog): ArchivedBase[] {
  return catalog.ends.flatMap(end => intactBasesOf(catalog, end));
}

/** Returns the base from which the newest moment is restored, unless damage prevents that. */
export function currentBase(catalog: Catalog): ArchivedBase | undefined {
  const head = catalog.ends.at(-1);
  const base = head && intactBasesOf(catalog, head).at(-1);
  if (head === undefined || base === undefined) return undefined;
  return hasDamagedSlice(head.damaged ?? [], base.announcer, head.number) ? undefined : base;
}

/** Returns the base that the latest proof has stored, or else the one that it began with. */
export function provenBase(catalog: Catalog): ArchivedBase | undefined {
  const provenMs = catalog.ends.at(-1)?.proven_ms ?? Number.NEGATIVE_INFINITY;
  return intactBases(catalog).findLast(({ timeMs }) => timeMs <= provenMs);
}

/** True if a proof has passed in the newest timeline, whose first header repeats the previous one's. */
export function isHeadProven({ ends }: Catalog): boolean {
  const provenMs = ends.at(-1)?.proven_ms;
  return provenMs !== undefined && provenMs !== ends.at(-2)?.proven_ms;
}

/** A proof that finds a difference cannot tell since when. Returns the slices that may have it. */
export function unprovenSpan(catalog: Catalog, head: SliceHeader): Damage {
  const base = provenBase(catalog);
  return isHeadProven(catalog) && base?.timeline === head.timeline && base.announcer < head.number
    ? { first: base.announcer + 1, last: head.number, intact_ms: base.timeMs, differs: true }
    : { first: head.began, last: head.number, intact_ms: 0, differs: true };
}
