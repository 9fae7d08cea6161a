import { z } from 'zod';
import type { Format } from './slot.ts';

/** The etcd versions that the members of the source run, one each, and those that they ran before. */
export interface KnownVersions {
  readonly now: readonly string[];
  /** Oldest first. */
  readonly eras: readonly VersionEra[];
}

const versions = z.array(z.string());
const format = z.union([
  z.object({
    now: versions,
    eras: z.array(z.object({ versions, until: z.int().optional() })),
  }),
  // The older format, without eras: a plain list of versions.
  versions.transform(now => ({ now, eras: [] })),
]);

/** The versions are kept in a file: the source's entries must be interpreted while it is away, also after a restart. */
export const VERSIONS: Format<KnownVersions> = {
  parse: text => format.parse(JSON.parse(text)),
  print: known => JSON.stringify({ ...known, now: [...known.now].sort() }),
};

/** A time in which the source's members ran these versions, one each. */
export interface VersionEra {
  readonly versions: readonly string[];
  /** Index of the era's last entry; undefined while that is being asked for. */
  readonly until?: number | undefined;
}
