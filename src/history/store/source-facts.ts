import { join } from 'node:path';
import * as z from 'zod';
import { NATURAL } from '../../base/util/stored-json.ts';
import { AtomicFile } from '../../storage/data-dir/atomic-file.ts';

const FORMAT = 1;
/** A release that knows only etcd's own entries would replay a watch's incorrectly. */
const WATCH_FORMAT = 2;

export const FACTS = z.object({
  /** Set if the entries were composed from a watch's events (src/watch/record), and are not etcd's own. */
  source: z.literal('watch').optional(),
  /** In seconds. */
  min_lease_ttl: NATURAL,
  /** The members' etcd versions, each with the last entry before they were seen. Oldest first. */
  eras: z.array(z.object({ after: NATURAL, versions: z.array(z.string()) })),
  /** The readings that replication chose for ambiguous entries. */
  readings: z.array(z.object({ index: NATURAL, term: NATURAL, reading: z.string() })),
  /** The self-check has found a wrong result of some entry in each of these ranges. */
  mistakes: z.array(z.object({ after: NATURAL, last: NATURAL })).optional(),
});

/** What decides an entry's result, besides the entry and the data before it. */
export type SourceFacts = Readonly<z.infer<typeof FACTS>>;

export type Mistake = NonNullable<SourceFacts['mistakes']>[number];

/** Its format number covers all files of the timeline in `dir`. */
export function factsFile(dir: string): AtomicFile<SourceFacts> {
  return new AtomicFile(join(dir, 'timeline.json'), {
    parse: text => {
      const stored = JSON.parse(text);
      const facts = stored?.format === formatOf(stored) ? FACTS.safeParse(stored).data : undefined;
      if (facts === undefined) throw new Error(`it is not a timeline of format ${FORMAT}`);
      return facts;
    },
    print: facts => `${JSON.stringify({ format: formatOf(facts), ...facts })}\n`,
  });
}

function formatOf(facts: Pick<SourceFacts, 'source'> | null): number {
  return facts?.source === 'watch' ? WATCH_FORMAT : FORMAT;
}

export interface Observation {
  /** The timeline's range of entries. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Empty if unknown. */
  readonly versions: readonly string[];
  readonly readings: Readonly<SourceFacts['readings']>;
  readonly mistakes?: readonly Mistake[];
}

/** Adds what the data directory knows now, and forgets the readings of deleted entries. */
export function withObservation(facts: SourceFacts, seen: Observation): SourceFacts {
  const versions = [...seen.versions];
  const isNewEra = versions.length > 0 && versions.join() !== facts.eras.at(-1)?.versions.join();
  const readings = new Map([...facts.readings, ...seen.readings].map(each => [each.index, each]));
  const mistakes = [...(facts.mistakes ?? []), ...(seen.mistakes ?? [])].filter(
    ({ last }) => last >= seen.firstIndex,
  );
  return {
    ...facts,
    mistakes: mistakes.length > 0 ? mistakes : undefined,
    eras: isNewEra ? [...facts.eras, { after: seen.lastIndex, versions }] : facts.eras,
    readings: [...readings.values()].filter(({ index }) => index > seen.firstIndex),
  };
}

/** Returns the last entry whose result can be computed from a base. Later bases are the source's own. */
export function trustedUpTo({ mistakes = [] }: SourceFacts, baseIndex: number): number {
  return Math.min(...mistakes.filter(({ last }) => baseIndex <= last).map(({ after }) => after));
}
