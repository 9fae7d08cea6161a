/** The durable writes, as instance.ts names them, under an operation that makes them. */
const WRITES = {
  switchover: [
    ...['adopting', 'fencing', 'claiming', 'promoting', 'completed'].map(
      step => `switchover ${step}`,
    ),
    'identity.json',
    'standby.json',
    'a log sync',
    'a deletion',
  ],
  'aborted switchover': ['switchover rolling-back', 'switchover rolled-back'],
  failover: [
    ...['adopting', 'fencing', 'saving', 'seeding', 'completed'].map(step => `failback ${step}`),
    'standby-promotion.json',
    'an ended standby.json',
    'standby-promoted',
    'standby-saved',
    'a snapshot',
  ],
  'aborted failback': ['failback rolling-back', 'failback rolled-back'],
};

/** The points at which a process dies: around each write to its data directory. */
export const CRASH_POINTS = Object.entries(WRITES).flatMap(([operation, writes]) =>
  writes
    .flatMap(write => [`before ${write}`, `after ${write}`])
    .map(event => ({ event, operation: operation as keyof typeof WRITES })),
);
