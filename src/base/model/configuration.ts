/** A value of --mode. */
export type ModeName = 'mirror' | 'replica';

/** The valid combinations of --source and --mode. The first three are mirror mode; replica mode always reads raft. */
export const CONFIGURATIONS = ['raft', 'watch', 'zookeeper', 'replica'] as const;
export type Configuration = (typeof CONFIGURATIONS)[number];

/** The sets of configurations that options, metrics and error codes commonly apply to. */
export const APPLIES = {
  always: CONFIGURATIONS,
  mirror: ['raft', 'watch', 'zookeeper'],
  etcdMirror: ['raft', 'watch'],
  etcdSource: ['raft', 'watch', 'replica'],
  learner: ['raft', 'replica'],
} as const satisfies Readonly<Record<string, readonly Configuration[]>>;

/** Lists configurations for a reference page or help text. */
export function describeConfigurations(configurations: readonly string[]): string {
  return configurations.length === CONFIGURATIONS.length ? 'all' : configurations.join(', ');
}
