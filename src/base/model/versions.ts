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
