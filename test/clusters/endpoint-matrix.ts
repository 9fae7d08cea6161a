/* What each command does when the first endpoint of a cluster is refused, silent or foreign. */

export type Mode = 'mirror' | 'replica';
export type Side = 'source' | 'dest';

export interface Row {
  /** DIR is a temporary folder, STANDBY the standby's cluster ID, and PEERS the source's peer URLs. */
  readonly command: string;
  readonly mode?: Mode;
  /** The service's state during the command. Defaults to `replicating`. */
  readonly service?: 'new' | 'replicating' | 'running' | 'stopped';
  /** The lists in which a foreign endpoint makes it refuse. In others, that endpoint is skipped. */
  readonly refusesMixed?: readonly Side[];
  /** True if the standby first gets a write of its own, which must be gone after the next `run`. */
  readonly overwrites?: boolean;
}

const BOTH = ['source', 'dest'] as const;

/** In the order of a pair's life. `run` restarts the service. */
export const ROWS: readonly Row[] = [
  { command: 'init --out=DIR/config.yaml', service: 'new', refusesMixed: BOTH },
  { command: 'bootstrap --from-source', mode: 'mirror', service: 'new', refusesMixed: BOTH },
  {
    command: 'adopt --overwrite=STANDBY --dry-run',
    mode: 'replica',
    service: 'new',
    refusesMixed: BOTH,
  },
  { command: 'run', service: 'new', refusesMixed: BOTH },
  { command: 'run' },
  { command: 'preflight', refusesMixed: BOTH },
  { command: 'fence' },
  { command: 'check' },
  { command: 'check --repair', mode: 'mirror' },
  { command: 'gateway', refusesMixed: ['source'] },
  { command: 'probe --count=2' },
  { command: 'lift', mode: 'mirror' },
  { command: 'auth held', mode: 'mirror' },
  { command: 'history --from-cluster' },
  { command: 'restore --from-cluster --revision=2 --out=DIR/restored.db' },
  { command: 'undo --revisions=2 --apply' },
  { command: 'resync --force', mode: 'mirror', service: 'stopped', refusesMixed: ['source'] },
  { command: 'release --yes --source-peers=PEERS', mode: 'replica', refusesMixed: ['source'] },
  { command: 'switchover --yes', mode: 'replica' },
  { command: 'switchover --yes', mode: 'replica' },
  { command: 'promote --accept-loss', mode: 'replica' },
  {
    command: 'adopt --overwrite=STANDBY --force --yes',
    mode: 'replica',
    service: 'stopped',
    overwrites: true,
  },
  { command: 'run', mode: 'replica', service: 'stopped' },
  { command: 'rehearse --yes' },
  { command: 'promote --undo --yes', service: 'running' },
  { command: 'promote --dry-run' },
  { command: 'promote --accept-loss' },
  { command: 'promote --undo --yes --cluster-id=STANDBY', service: 'running' },
  { command: 'run' },
  {
    command: 'promote --accept-loss --standby-only --dry-run',
    service: 'stopped',
  },
  { command: 'promote --accept-loss', mode: 'mirror', service: 'stopped' },
  { command: 'promote --accept-loss --standby-only', mode: 'replica', service: 'stopped' },
  { command: 'failback --yes', service: 'running' },
  { command: 'run' },
  { command: 'leave', service: 'stopped' },
];

/** These reach only the service or local files. */
export const WITHOUT_ETCD = [
  'completion',
  'config',
  'explain',
  'log',
  'log-level',
  'reset',
  'snapshot',
  'status',
  'version',
];
