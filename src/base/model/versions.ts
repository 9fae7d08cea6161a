/** The minor versions of etcd that etcd-syncer supports, oldest first. */
export const MINOR_VERSIONS = ['3.4', '3.5', '3.6', '3.7'] as const;
export type MinorVersion = (typeof MINOR_VERSIONS)[number];

export const NEWEST_MINOR_VERSION = MINOR_VERSIONS.at(-1) as MinorVersion;
/** The N of that version, 3.N. */
export const NEWEST_MINOR: number = Number(NEWEST_MINOR_VERSION.split('.')[1]);

/** Compares two versions such as 3.5.30. The result is negative if `a` is older. */
export function compareVersions(a: string, b: string): number {
  const [x, y] = [versionNumbers(a), versionNumbers(b)];
  for (let i = 0; i < 3; i += 1) {
    const difference = (x[i] ?? 0) - (y[i] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}

/** Returns major, minor and patch, with NaN for a part that is not a number. */
export function versionNumbers(version: string): number[] {
  return version.split(/[.+-]/).map(part => Number.parseInt(part, 10));
}
