/*
 * The subjects of findings. Scripts select by these names in the output of `--json`, so they do not
 * change. Each needs a row in test/invariants/checks.ts, with a test in which the check fails.
 */

export type CheckName =
  HostCheck | SourceCheck | StandbyCheck | PairCheck | KitCheck | FailbackCheck;

type HostCheck =
  | 'environment'
  | 'options'
  | 'secret files'
  | 'promotion options'
  | 'operators'
  | 'http port'
  | 'disk'
  | 'disk space'
  | 'snapshot space'
  | 'history'
  | 'history files'
  | 'archive store'
  | 'local log'
  | 'data directory'
  | 'our certificates'
  | 'peer certificate'
  | 'peer port'
  | 'MTU';

type SourceCheck =
  | 'source'
  | 'source endpoints'
  | 'source members'
  | 'source clocks'
  | 'source certificates'
  | 'source upgrade'
  | 'source peer MTU'
  | 'source rights'
  | 'source managed by'
  | 'source v2 API'
  | 'source space'
  | 'source log'
  | 'source reaches us'
  | 'seat'
  | 'without a seat'
  | 'source keys'
  | 'source leases'
  | 'source users'
  | 'source release'
  | 'source proxy'
  | 'client ports'
  | 'prefixes';

/** A mirror's checks say "destination", and a replica's say "standby". */
type StandbyCheck =
  | 'destination'
  | 'destination endpoints'
  | 'destination members'
  | 'destination clocks'
  | 'destination certificates'
  | 'destination health'
  | 'destination rights'
  | 'destination login'
  | 'destination contents'
  | 'destination quota'
  | 'standby'
  | 'standby members'
  | 'standby clocks'
  | 'standby certificates'
  | 'standby releases'
  | 'standby quota'
  | 'standby reaches us';

type PairCheck =
  | 'revisions'
  | 'compaction'
  | 'passwords'
  | 'other etcd-syncers'
  | 'limits'
  | 'limit of operations'
  | 'limit of bytes'
  | 'client trust'
  | 'tokens'
  | 'Kubernetes'
  | 'direction'
  | 'forwarding'
  | 'switchover'
  | 'failback'
  | 'rehearsal'
  | 'firewall'
  | 'certificate names';

type KitCheck = 'peer ports' | 'role' | 'login' | 'auth' | 'temporary files';

export type FailbackCheck = 'old primary' | 'promoted cluster';
