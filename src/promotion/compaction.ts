/*
 * Decides whether to warn that nothing will compact a promoted cluster. etcd does not report its
 * configuration, except for its command line, so the warning can only ask the operator to check.
 */

/** A fact is undefined if it could not be read. */
export interface CompactionFacts {
  /** True if the source's compactions have been replicated, which the promotion ends. */
  readonly isReplicated: boolean;
  /** True if the history has ever been compacted. */
  readonly isCompacted: boolean | undefined;
  /** For each member whose command line is known: true if it enables automatic compaction. */
  readonly autoCompacts: readonly boolean[];
  /** True if Kubernetes API servers are among the clients. They compact the cluster that they use. */
  readonly hasKubernetes: boolean | undefined;
}

const RETENTION = /(?:^| )--?auto-compaction-retention[= ](\S*)/g;

export function enablesAutoCompaction(commandLine: readonly string[]): boolean {
  const [, retention = ''] = [...commandLine.join(' ').matchAll(RETENTION)].at(-1) ?? [];
  return /[1-9]/.test(retention);
}

export function compactionWarnings(
  facts: CompactionFacts,
  compactStandby = false,
): readonly string[] {
  const { isReplicated, isCompacted, autoCompacts, hasKubernetes } = facts;
  // Only the leader compacts, so every member needs the flag.
  if (hasKubernetes || (autoCompacts.length > 0 && autoCompacts.every(Boolean))) return [];
  // The source has managed without compaction, or the standby has a compactor of its own.
  if (isReplicated ? isCompacted === false : isCompacted === true) return [];
  const cause = isReplicated
    ? "the primary's compactions no longer reach a promoted standby"
    : 'no compaction has been seen at the standby';
  const risk = compactStandby
    ? '--compact-standby compacts the promoted cluster only while the service runs. Before you retire it,'
    : `${cause}, so its database may grow until it rejects writes:`;
  return [
    `${risk} make sure that all its members have --auto-compaction-retention, or that a client compacts it`,
  ];
}
