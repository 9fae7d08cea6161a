/*
 * `init --dry-run` needs the certificates and passwords that it would write, to reach the clusters.
 * They are kept here, where the readers of small files find them. It holds for the whole process.
 */

/** By absolute path. A file that would have been moved away has no text. */
type UnwrittenFiles = Map<string, string | undefined>;

let unwritten: UnwrittenFiles | undefined;

export function beginDryRun(): Disposable {
  unwritten = new Map();
  return {
    [Symbol.dispose]() {
      unwritten = undefined;
    },
  };
}

export function isDryRun(): boolean {
  return unwritten !== undefined;
}

/** Returns undefined unless this is a dry run. */
export function unwrittenFiles(): UnwrittenFiles | undefined {
  return unwritten;
}
