/**
 * The steps of a promotion, in order, as reported in /status. After `refused`, replication continues
 * as before. Each mode's state table assigns them to its rows.
 */
export type PromotionStep =
  | 'asking the source'
  | 'draining'
  | 'checking'
  | 'measuring'
  | 'ending replication'
  | 'raising the revision'
  | 'writing keys once more'
  | 'raising the raft index'
  | 'giving leases their own lifetimes'
  | 'ending our keepalives'
  | 'settling leases'
  | 'done'
  | 'refused';
