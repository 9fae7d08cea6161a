import { byWeight, releasesOfLines, sourceProfile } from '../apply/semantics.ts';
import type { SourceProfile } from '../apply/types.ts';
import type { ProgramConfig } from '../config/options/program.ts';
import type { SourceConfig } from '../config/options/source.ts';
import type { KnownVersions, VersionEra } from '../data/known-versions.ts';
import { isSupported, patchFirst } from '../etcd/supported-releases.ts';
import { compareVersions } from '../model/versions.ts';
import { errorText, SyncerError } from '../ops/errors.ts';
import type { Logger } from '../ops/logger.ts';

/** More upgrades than this do not happen while entries wait. */
const MAX_ERAS = 20;

interface SourceVersionsOptions {
  readonly config: SourceConfig & ProgramConfig;
  readonly logger: Logger;
  /** How many members vote at the moment. */
  readonly voters: () => number;
  /** Where the source stands, as its leader says when it is asked; undefined when we end before. */
  readonly sourceIndex: () => Promise<number | undefined>;
  /** Told SOURCE_UNSUPPORTED_VERSION. */
  readonly onRefused: (error: SyncerError) => void;
  /** Told SOURCE_PATCH_FIRST, whenever members have changed their versions and it still holds. */
  readonly onDoubt?: (error: SyncerError) => void;
}

/** Which versions the source's members run, and so what its entries do. */
export class SourceVersions {
  readonly #options: SourceVersionsOptions;
  #profile: SourceProfile;
  /** Made of `#profile` for one cluster version and one era. */
  #earlier:
    | {
        readonly clusterVersion: string;
        readonly era: VersionEra | undefined;
        readonly profile: SourceProfile;
      }
    | undefined;
  #known: readonly string[] = [];
  /** What was known before, oldest first. */
  #eras: readonly VersionEra[] = [];
  /** Entries behind it were made when the members ran what is known. */
  #since = Number.POSITIVE_INFINITY;
  /** Counts the changes of the known versions. */
  #changes = 0;
  #keeping: Promise<void> = Promise.resolve();

  constructor(options: SourceVersionsOptions) {
    this.#options = options;
    this.#profile = profileOf(options.config, [], options.voters());
  }

  /** Goes on from what the data directory holds; returns what the members ran last. Before anything is learned. */
  async recall(): Promise<readonly string[]> {
    const { now, eras } = await this.#recalled();
    this.#eras = now.length === 0 ? eras : withEra(eras, now);
    return now;
  }

  /** What is not ours says as little as nothing. */
  async #recalled(): Promise<KnownVersions> {
    const { sourceVersions } = this.#options.config.dataDir;
    return (await sourceVersions.read().catch(() => undefined)) ?? { now: [], eras: [] };
  }

  /**
   * How members have applied an entry. One from before they came to run what is known may have been applied by any
   * release of their lines, or of the line that the cluster was of then. Taken for it is what they ran then, as far as that is
   * known: who applies it later must not take it otherwise than who did at that time.
   *
   * @param clusterVersion the source's at that entry, as in 3.5.0; '' when there was none yet
   */
  profileAt(index: number, clusterVersion: string): SourceProfile {
    if (index > this.#since) return this.#profile;
    const era = this.#eras.find(({ until = Number.POSITIVE_INFINITY }) => index <= until);
    if (this.#earlier?.clusterVersion !== clusterVersion || this.#earlier.era !== era) {
      const { config, voters } = this.#options;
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

  /** None before the first member has answered. */
  get known(): readonly string[] {
    return this.#known;
  }

  get eras(): readonly VersionEra[] {
    return this.#eras;
  }

  /**
   * Members have said which version they run; kept in the data directory.
   *
   * @param eras what they ran before, as a writer tells its standbys: all replicas have to take an entry alike
   */
  learned(versions: readonly string[], eras?: readonly VersionEra[]): void {
    const { config, voters, onRefused, onDoubt } = this.#options;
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
    const { config, logger } = this.#options;
    const known = { now: this.#known, eras: this.#eras };
    // One after the other: two at once would take each other's temporary file.
    this.#keeping = this.#keeping
      .then(() => config.dataDir.sourceVersions.change(known))
      .catch((error: unknown) => {
        logger.warn({ reason: errorText(error) }, 'could not keep the versions');
      });
  }

  /** Finds out from which entry on the members run what they do. */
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

  /** Nothing is being written any more. */
  async idle(): Promise<void> {
    await this.#keeping;
  }
}

/** The order of their readings, of which the first is taken: it changes while a cluster is upgraded member by member. */
function orderOf(versions: readonly string[]): string {
  return byWeight(versions).join();
}

/** Adds one that has just ended. One of the same versions before it, as after a restart, is a part of it. */
function withEra(eras: readonly VersionEra[], versions: readonly string[]): readonly VersionEra[] {
  const last = eras.at(-1);
  const isSame = last !== undefined && orderOf(last.versions) === orderOf(versions);
  return [...(isSame ? eras.slice(0, -1) : eras), { versions }].slice(-MAX_ERAS);
}

/** A cluster is of no newer line than any of its members. */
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
