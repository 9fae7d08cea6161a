import { seededRandom } from '../../kit/load.ts';
import type { Outage } from './host.ts';

const OPENING = ['first-start', 'first-copy'] as const;
/** Each begins and ends with a pair that replicates. */
const EPISODES = [
  ['load'],
  ['start'],
  ['trimming'],
  ['stalled-sync'],
  ['failed-sync'],
  ['rehearsal-start'],
  ['rehearsal', 'undo'],
  ['promotion', 'failback'],
] as const;
const TARGETS = ['active', 'passive', 'all'] as const;
const WRITTEN_SHARES = [0, 0, 0.05, 0.5] as const;

export type MomentName = (typeof OPENING)[number] | (typeof EPISODES)[number][number];

export interface Cut extends Outage {
  readonly moment: MomentName;
  /** How far into the moment the power fails, from 0 to 1. */
  readonly position: number;
  /** The instances that lose power under --ha. */
  readonly target: (typeof TARGETS)[number];
}

/** Every moment occurs before any is repeated. A shorter plan is the beginning of a longer one. */
export function planCuts(seed: number, count: number): Cut[] {
  const random = seededRandom(seed);
  const below = (limit: number): number => Math.floor(random() * limit);
  const pick = <T>(values: readonly T[]): T => values[below(values.length)] as T;
  const cutAt = (moment: MomentName): Cut => ({
    moment,
    position: random(),
    target: pick(TARGETS),
    writtenShare: pick(WRITTEN_SHARES),
    reboots: pick([true, false]),
    seed: below(2 ** 32),
  });
  const cuts = OPENING.map(cutAt);
  const remaining: (readonly MomentName[])[] = [];
  while (cuts.length < count) {
    if (remaining.length === 0) remaining.push(...EPISODES);
    cuts.push(...remaining.splice(below(remaining.length), 1).flat().map(cutAt));
  }
  return cuts.slice(0, count);
}
