/** The executables of one etcd release. */
export interface EtcdBinaries {
  /** The minor version, for example `3.5`. */
  readonly line: string;
  /** The version that `etcd --version` reports, for example `3.5.30`. */
  readonly version: string;
  readonly etcd: string;
  readonly etcdctl: string;
  /** Absent on 3.4, where etcdctl has the same commands. */
  readonly etcdutl?: string;
  /** A human-readable description of where the binaries came from. */
  readonly origin: string;
}

/** A release that the tests need, and the ways to obtain it. */
export interface WantedRelease {
  readonly line: string;
  readonly version: string;
  /** Debian suites that have it or a later patch of its minor version, in order of preference. */
  readonly debianSuites: readonly string[];
  /** Whether it can be built by import path from the Go module. */
  readonly goModule: boolean;
}

/** What a download or a build produced. */
export type Fetched = Pick<EtcdBinaries, 'version' | 'origin'>;

const GO_ARCHS: Readonly<Record<string, string>> = { x64: 'amd64', ppc64: 'ppc64le' };

/** This machine's architecture, as Go and etcd name it. */
export const GO_ARCH: string = GO_ARCHS[process.arch] ?? process.arch;

/** Without this variable, etcd 3.4 refuses to run on arm64, even to print its version. */
export const ARCH_ENV: NodeJS.ProcessEnv =
  GO_ARCH === 'amd64' ? {} : { ETCD_UNSUPPORTED_ARCH: GO_ARCH };

/** The releases that the suites run against. */
export const WANTED_RELEASES: readonly WantedRelease[] = [
  { line: '3.4', version: '3.4.23', debianSuites: ['bookworm'], goModule: false },
  { line: '3.5', version: '3.5.16', debianSuites: ['trixie'], goModule: true },
  {
    line: '3.5',
    version: '3.5.30',
    debianSuites: ['forky', 'testing', 'sid'],
    goModule: true,
  },
  { line: '3.6', version: '3.6.14', debianSuites: [], goModule: true },
  { line: '3.7', version: '3.7.1', debianSuites: [], goModule: true },
];

/** Returns `3.5` for `3.5.30`. */
export function minorVersionOf(version: string): string {
  return version.split('.').slice(0, 2).join('.');
}

/** True for `3.5.30`, but not for a minor version or a pre-release. */
export function isRelease(version: string): boolean {
  return /^\d+\.\d+\.\d+$/.test(version);
}

/** Before 3.5, etcd's tags are not versions of a Go module. */
export function hasGoModule(version: string): boolean {
  return compareVersions(version, '3.5') >= 0;
}

/** Compares two versions numerically. Negative if the first is older. */
export function compareVersions(a: string, b: string): number {
  const left = a.split('.').map(Number);
  const right = b.split('.').map(Number);
  for (let i = 0; i < Math.max(left.length, right.length); i++) {
    const difference = (left[i] ?? 0) - (right[i] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}

/** Reports download and build progress on standard error. */
export function progress(message: string): void {
  process.stderr.write(`etcd binaries: ${message}\n`);
}
