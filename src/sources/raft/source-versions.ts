import { byWeight, releasesOfLines, sourceProfile } from '../../apply/semantics.ts';
import type { SourceProfile } from '../../apply/types.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { compareVersions } from '../../base/model/versions.ts';
import type { Context } from '../../config/context.ts';
import type { SourceConfig } from '../../config/options/source.ts';
import { isSupported, patchFirst } from '../../etcd/client/supported-releases.ts';
import type { KnownVersions, VersionEra } from '../../storage/data-dir/known-versions.ts';

/** More upgrades than this do not happen while entries wait. */
const MAX_ERAS = 20;

interface SourceVersionsOptions {
  /** How many members vote at the moment. */
  readonly voters: () => number;
  /** Where the source stands, as its leader says when it is asked; undefined when we end before. */
  readonly sourceIndex: () => Promise<number | undefined>;
  /** Called with SOURCE_UNSUPPORTED_VERSION. */
  readonly onRefused: (error: SyncerError) => void;
  /** Called with SOURCE_PATCH_FIRST, each time the members' versions change and the warning still holds. */
  readonly onDoubt?: (error: SyncerError) => void;
}

/** Which versions the source's members run, and so what its entries do. */
export class SourceVersions {
  readonly #context: Context;
  readonly #options: SourceVersionsOptions;
  #profile: SourceProfile;
  /** Cached profile for older entries, derived from `#profile` for one cluster version and one era. */
  #earlier:
    | {
        readonly clusterVersion: string;
        readonly era: VersionEra | undefined;
        readonly profile: SourceProfile;
      }
    | undefined;
  #known: readonly string[] = [];
  /** The versions that the members ran before, oldest first. */
  #eras: readonly VersionEra[] = [];
  /** Entries after this index were made while the members ran the `#known` versions. */
  #since = Number.POSITIVE_INFINITY;
  /** Counts the changes of the known versions. */
  #changes = 0;
  #keeping: Promise<void> = Promise.resolve();

  constructor(context: Context, options: SourceVersionsOptions) {
    this.#context = context;
    this.#options = options;
    this.#profile = profileOf(context.config, [], options.voters());
  }

  /** Loads the stored versions, and returns those that the members ran last. Call before `learned`. */
  async recall(): Promise<readonly string[]> {
    const { now, eras } = await this.#recalled();
    this.#eras = now.length === 0 ? eras : withEra(eras, now);
    return now;
  }

  /** Reads the stored versions; an unreadable file counts as none. */
  async #recalled(): Promise<KnownVersions> {
    const { sourceVersions } = this.#context.config.dataDir;
    return (await sourceVersions.read().catch(() => undefined)) ?? { now: [], eras: [] };
  }

  /**
   * The profile by which the members have applied an entry. An entry older than the known versions may have been applied
   * by any release of their lines, or of the cluster's line at that time. The versions that the members ran then come
   * first, as far as they are known: a later replay must read the entry as it was read at the time.
   *
   * @param clusterVersion the source's at that entry, as in 3.5.0; '' when there was none yet
   */
  profileAt(index: number, clusterVersion: string): SourceProfile {
    if (index > this.#since) return this.#profile;
    const era = this.#eras.find(({ until = Number.POSITIVE_INFINITY }) => index <= until);
    if (this.#earlier?.clusterVersion !== clusterVersion || this.#earlier.era !== era) {
      const { config } = this.#context;
      const { voters } = this.#options;
      const releases = releasesOfLines([clusterVersion, ...this.#known]);
      const { readings } = profileOf(config, [...this.#known, ...releases], voters());
      const then =
        era === undefined || !canBeOf(clusterVersion, era)
          ? []
          : profileOf(config, era.versions, voters()).readings;
      const profile = {
        ...this.#profile,
        readings: [...then, ...this.#profile.readings, ...readings],
      };
      this.#earlier = { clusterVersion, era, profile };
    }
    return this.#earlier.profile;
  }

  /** The versions that the members run; empty before the first has answered. */
  get known(): readonly string[] {
    return this.#known;
  }

  get eras(): readonly VersionEra[] {
    return this.#eras;
  }

  /**
   * Takes the versions that the members have reported, and stores them in the data directory.
   *
   * @param eras the earlier versions, as a writer tells its standbys: all replicas must read an entry alike
   */
  learned(versions: readonly string[], eras?: readonly VersionEra[]): void {
    const { config } = this.#context;
    const { voters, onRefused, onDoubt } = this.#options;
    const refused = versions.find(version => !isSupported(version));
    if (refused !== undefined) {
      const text = `a member of the source runs ${refused}`;
      onRefused(new SyncerError('SOURCE_UNSUPPORTED_VERSION', text));
    }
    if (eras !== undefined) this.#follow(eras);
    if (versions.length === 0) return;
    const isNew = orderOf(versions) !== orderOf(this.#known);
    const doubt = isNew ? patchFirst(versions) : undefined;
    if (doubt !== undefined) onDoubt?.(doubt);
    const isOwn = isNew && eras === undefined;
    if (isOwn && this.#known.length > 0) this.#eras = withEra(this.#eras, this.#known);
    this.#known = versions;
    this.#profile = profileOf(config, versions, voters());
    this.#earlier = undefined;
    if (isOwn) void this.#findSince();
    this.#keep();
  }

  #follow(eras: readonly VersionEra[]): void {
    this.#eras = eras;
    this.#earlier = undefined;
    this.#changes += 1;
    const last = eras.at(-1);
    this.#since = last === undefined ? 0 : (last.until ?? Number.POSITIVE_INFINITY);
  }

  #keep(): void {
    const { config, logger } = this.#context;
    const known = { now: this.#known, eras: this.#eras };
    // One after the other: two at once would take each other's temporary file.
    this.#keeping = this.#keeping
      .then(() => config.dataDir.sourceVersions.change(known))
      .catch((error: unknown) => {
        logger.warn({ reason: errorText(error) }, 'could not keep the versions');
      });
  }

  /** Finds the index from which on the members run the known versions. */
  async #findSince(): Promise<void> {
    this.#since = Number.POSITIVE_INFINITY;
    this.#changes += 1;
    const changes = this.#changes;
    const index = await this.#options.sourceIndex();
    if (index === undefined || changes !== this.#changes) return;
    this.#since = index;
    this.#eras = this.#eras.map(({ versions, until = index }) => ({ versions, until }));
    this.#keep();
  }

  /** Resolves when the versions file is no longer being written. */
  async idle(): Promise<void> {
    await this.#keeping;
  }
}

/** The order of their readings, of which the first is taken: it changes while a cluster is upgraded member by member. */
function orderOf(versions: readonly string[]): string {
  return byWeight(versions).join();
}

/** Adds an era that has just ended, merged with the last one if that has the same versions, as after a restart. */
function withEra(eras: readonly VersionEra[], versions: readonly string[]): readonly VersionEra[] {
  const last = eras.at(-1);
  const isSame = last !== undefined && orderOf(last.versions) === orderOf(versions);
  return [...(isSame ? eras.slice(0, -1) : eras), { versions }].slice(-MAX_ERAS);
}

/** True when the era fits the cluster version: a cluster is of no newer line than any of its members. */
function canBeOf(clusterVersion: string, { versions }: VersionEra): boolean {
  return (
    clusterVersion === '' ||
    versions.every(version => compareVersions(version, clusterVersion) >= 0)
  );
}

/** How the members of the source apply entries, as far as it is known. */
function profileOf(
  config: SourceConfig,
  versions: readonly string[],
  voters: number,
): SourceProfile {
  const { sourceElectionTimeout, sourceMaxLearners } = config;
  // lessor minTTL: three halves of the election timeout, in whole seconds (etcdserver NewServer).
  const minLeaseTtl = Math.ceil((3 * sourceElectionTimeout) / 2);
  return sourceProfile(versions, voters, minLeaseTtl, sourceMaxLearners);
}
