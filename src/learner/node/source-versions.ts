import { representativeReleases, sortByFrequency, sourceProfile } from '../../apply/semantics.ts';
import type { SourceProfile } from '../../apply/types.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { compareVersions } from '../../base/model/versions.ts';
import type { Context } from '../../config/context.ts';
import type { SourceConfig } from '../../config/options/source.ts';
import { checkNewest, checkPatchLevel, isSupported } from '../../etcd/client/supported-releases.ts';
import type { KnownVersions, VersionEra } from '../../storage/data-dir/known-versions.ts';

/** More upgrades than this are not expected while entries are waiting to be applied. */
const MAX_ERAS = 20;

interface SourceVersionsOptions {
  /** The current number of voters. */
  readonly voters: () => number;
  /**
   * Reads the source's commit index from its leader. Returns undefined if replication stops first.
   */
  readonly sourceIndex: () => Promise<number | undefined>;
  /** Called with SOURCE_UNSUPPORTED_VERSION. */
  readonly onUnsupported: (error: SyncerError) => void;
  /**
   * Called with SOURCE_PATCH_FIRST, a warning that the members should get a newer patch release
   * before an upgrade, whenever their versions change and the warning still applies.
   */
  readonly onWarning?: (error: SyncerError) => void;
}

/**
 * Tracks the etcd versions of the source's members. etcd-syncer re-executes raft entries, and some
 * have different results in different versions.
 *
 * A "profile" lists the possible readings, the default first. An "era" is a range of the log during
 * which the members ran one set of versions.
 */
export class SourceVersions {
  readonly #context: Context;
  readonly #options: SourceVersionsOptions;
  #profile: SourceProfile;
  /** Cached profile for older entries, derived from `#profile` for one cluster version and one era. */
  #olderProfile:
    | {
        readonly clusterVersion: string;
        readonly era: VersionEra | undefined;
        readonly profile: SourceProfile;
      }
    | undefined;
  #known: readonly string[] = [];
  /** The members' previous versions, oldest first. */
  #eras: readonly VersionEra[] = [];
  /** Entries after this index were committed while the members ran the `#known` versions. */
  #since = Number.POSITIVE_INFINITY;
  /** Incremented whenever the known versions change. */
  #generation = 0;
  #saving: Promise<void> = Promise.resolve();

  constructor(context: Context, options: SourceVersionsOptions) {
    this.#context = context;
    this.#options = options;
    this.#profile = profileOf(context.config, [], options.voters());
  }

  /** Loads the stored versions and returns the most recent ones. Call before `update`. */
  async load(): Promise<readonly string[]> {
    const { now, eras } = await this.#readStored();
    this.#eras = now.length === 0 ? eras : withEra(eras, now);
    return now;
  }

  /** Reads the stored versions; an unreadable file counts as none. */
  async #readStored(): Promise<KnownVersions> {
    const { sourceVersions } = this.#context.config.dataDir;
    return (await sourceVersions.read().catch(() => undefined)) ?? { now: [], eras: [] };
  }

  /**
   * Returns the profile that the members applied an entry with. An entry that predates the known
   * versions may have been applied by any patch release of their minor versions, or of the cluster
   * version at that time. The versions of the entry's era come first, if known, so that a replay
   * interprets the entry as it was interpreted originally.
   *
   * @param clusterVersion the source's cluster version at that entry, such as 3.5.0, or '' if it
   *   had none yet
   */
  profileAt(index: number, clusterVersion: string): SourceProfile {
    if (index > this.#since) return this.#profile;
    const era = this.#eras.find(({ until = Number.POSITIVE_INFINITY }) => index <= until);
    if (this.#olderProfile?.clusterVersion !== clusterVersion || this.#olderProfile.era !== era) {
      const { config } = this.#context;
      const { voters } = this.#options;
      const releases = representativeReleases([clusterVersion, ...this.#known]);
      const { readings } = profileOf(config, [...this.#known, ...releases], voters());
      const eraReadings =
        era === undefined || !fitsClusterVersion(clusterVersion, era)
          ? []
          : profileOf(config, era.versions, voters()).readings;
      const profile = {
        ...this.#profile,
        readings: [...eraReadings, ...this.#profile.readings, ...readings],
      };
      this.#olderProfile = { clusterVersion, era, profile };
    }
    return this.#olderProfile.profile;
  }

  /** The members' etcd versions; empty until the first member answers. */
  get known(): readonly string[] {
    return this.#known;
  }

  get eras(): readonly VersionEra[] {
    return this.#eras;
  }

  /**
   * Records the versions that the members report, and stores them in the data directory.
   *
   * @param eras the previous versions, as sent by the active instance. All instances must interpret
   *   an entry the same way.
   */
  update(versions: readonly string[], eras?: readonly VersionEra[]): void {
    const { config } = this.#context;
    const { voters, onUnsupported, onWarning } = this.#options;
    const unsupported = versions.find(version => !isSupported(version));
    if (unsupported !== undefined) {
      const text = `a member of the primary runs unsupported etcd version ${unsupported}`;
      onUnsupported(new SyncerError('SOURCE_UNSUPPORTED_VERSION', text));
    }
    if (eras !== undefined) this.#adoptEras(eras);
    if (versions.length === 0) return;
    const isNew = orderOf(versions) !== orderOf(this.#known);
    const warning = isNew ? (checkNewest(versions) ?? checkPatchLevel(versions)) : undefined;
    if (warning !== undefined) onWarning?.(warning);
    const startsNewEra = isNew && eras === undefined;
    if (startsNewEra && this.#known.length > 0) this.#eras = withEra(this.#eras, this.#known);
    this.#known = versions;
    this.#profile = profileOf(config, versions, voters());
    this.#olderProfile = undefined;
    if (startsNewEra) void this.#findSince();
    this.#save();
  }

  #adoptEras(eras: readonly VersionEra[]): void {
    this.#eras = eras;
    this.#olderProfile = undefined;
    this.#generation += 1;
    const last = eras.at(-1);
    this.#since = last === undefined ? 0 : (last.until ?? Number.POSITIVE_INFINITY);
  }

  #save(): void {
    const { config, logger } = this.#context;
    const known = { now: this.#known, eras: this.#eras };
    // Serialize the writes, because they share one temporary file.
    this.#saving = this.#saving
      .then(() => config.dataDir.sourceVersions.writeIfChanged(known))
      .catch((error: unknown) => {
        logger.warn({ reason: errorText(error) }, "could not save the members' versions");
      });
  }

  /**
   * Sets `#since`, and the end of any open era, to the source's current commit index: the members
   * are known to run the new versions from there on.
   */
  async #findSince(): Promise<void> {
    this.#since = Number.POSITIVE_INFINITY;
    this.#generation += 1;
    const generation = this.#generation;
    const index = await this.#options.sourceIndex();
    if (index === undefined || generation !== this.#generation) return;
    this.#since = index;
    this.#eras = this.#eras.map(({ versions, until = index }) => ({ versions, until }));
    this.#save();
  }

  /** Resolves once no write of the versions file is in flight. */
  async idle(): Promise<void> {
    await this.#saving;
  }
}

/**
 * Returns a key that changes whenever the versions' order by frequency does, as during a rolling
 * upgrade. The order matters because the most common version provides the default reading.
 */
function orderOf(versions: readonly string[]): string {
  return sortByFrequency(versions).join();
}

/**
 * Appends an era that has just ended. It is merged with the last one if their versions match, as
 * they do after a restart.
 */
function withEra(eras: readonly VersionEra[], versions: readonly string[]): readonly VersionEra[] {
  const last = eras.at(-1);
  const isSame = last !== undefined && orderOf(last.versions) === orderOf(versions);
  return [...(isSame ? eras.slice(0, -1) : eras), { versions }].slice(-MAX_ERAS);
}

/**
 * Returns true if the era is possible at this cluster version, which is never newer than any
 * member's minor version.
 */
function fitsClusterVersion(clusterVersion: string, { versions }: VersionEra): boolean {
  return (
    clusterVersion === '' ||
    versions.every(version => compareVersions(version, clusterVersion) >= 0)
  );
}

/**
 * Builds the profile that describes how the source's members apply entries, as far as that is
 * known.
 */
function profileOf(
  config: SourceConfig,
  versions: readonly string[],
  voters: number,
): SourceProfile {
  return sourceProfile(versions, voters, minLeaseTtlOf(config), config.sourceMaxLearners);
}

/** The lessor's minTTL: 1.5 times the election timeout, in whole seconds (etcdserver NewServer). */
export function minLeaseTtlOf({ sourceElectionTimeout }: SourceConfig): number {
  return Math.ceil((3 * sourceElectionTimeout) / 2);
}
