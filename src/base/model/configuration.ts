/** A value of --mode. */
export type ModeName = 'mirror' | 'replica';

/** The valid combinations of --source and --mode for a service with a standby. Replica mode always reads raft. */
const PAIRS = ['raft', 'watch', 'zookeeper', 'replica'] as const;
export type PairConfiguration = (typeof PAIRS)[number];

/** A service with --archive and no standby, by --source=raft and by --source=watch. */
const ARCHIVES = ['archive', 'archive-watch'] as const;

export const CONFIGURATIONS = [...PAIRS, ...ARCHIVES] as const;
export type Configuration = (typeof CONFIGURATIONS)[number];

/** The sets of configurations that options, metrics and error codes commonly apply to. */
export const APPLIES = {
  always: CONFIGURATIONS,
  pair: PAIRS,
  archiveOnly: ARCHIVES,
  mirror: ['raft', 'watch', 'zookeeper'],
  etcdMirror: ['raft', 'watch'],
  etcdPair: ['raft', 'watch', 'replica'],
  etcdSource: ['raft', 'watch', 'replica', ...ARCHIVES],
  learnerPair: ['raft', 'replica'],
  learner: ['raft', 'replica', 'archive'],
  watch: ['watch', 'archive-watch'],
} as const satisfies Readonly<Record<string, readonly Configuration[]>>;

/** Returns the configuration with a standby whose source behaves like this one's. */
export function pairLike(configuration: Configuration): PairConfiguration {
  if (configuration === 'archive') return 'raft';
  return configuration === 'archive-watch' ? 'watch' : configuration;
}

/** Lists configurations for a reference page or help text. */
export function describeConfigurations(configurations: readonly string[]): string {
  return configurations.length === CONFIGURATIONS.length ? 'all' : configurations.join(', ');
}
