import * as z from 'zod';
import type { FileFormat } from './atomic-file.ts';

/** The current and previous etcd versions of the source's members, one per member. */
export interface KnownVersions {
  /** The versions that the members run now. */
  readonly now: readonly string[];
  /** The versions that they ran during earlier ranges of the log, oldest first. */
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

/**
 * The versions are stored because entries must be interpreted while the source is unreachable, even
 * after a restart.
 */
export const VERSIONS_FORMAT: FileFormat<KnownVersions> = {
  parse: text => format.parse(JSON.parse(text)),
  print: known => JSON.stringify({ ...known, now: [...known.now].sort() }),
};

/** A range of the log during which the source's members ran these versions, one per member. */
export interface VersionEra {
  readonly versions: readonly string[];
  /** Index of the era's last entry; undefined until the leader has reported it. */
  readonly until?: number | undefined;
}
