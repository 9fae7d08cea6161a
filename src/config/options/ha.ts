import { APPLIES } from '../../base/model/configuration.ts';
import type { OptionTable, ValuesOf } from '../option.ts';
import { flag, httpUrl, text, timer, wholeSeconds } from '../values.ts';

/** Several replicas, of which one writes. */
export const HA_OPTIONS = {
  ha: {
    schema: flag,
    default: false,
    help: 'one of several replicas: one writes, the others stand by; needs --source-endpoints, and --join with --source=raft',
    commands: ['run', 'promote'],
    appliesTo: APPLIES.mirror,
    refusedIn: {
      replica:
        'only one process can lead the standby; give its virtual members host names that another host can take over',
    },
  },
  replicaName: {
    schema: text.optional(),
    placeholder: '<name>',
    help: 'what this replica is called with --ha (default: the host name)',
    commands: ['run', 'promote'],
    appliesTo: APPLIES.mirror,
    needs: { option: 'ha' },
  },
  replicaUrl: {
    schema: httpUrl.optional(),
    placeholder: '<url>',
    help: 'where other replicas reach the HTTP port of this one with --ha (default: --http-listen)',
    commands: ['run', 'promote'],
    appliesTo: APPLIES.mirror,
    needs: { option: 'ha' },
  },
  haLeaseTtl: {
    schema: timer.pipe(wholeSeconds.min(1, 'must be 1s or more')),
    default: '2s',
    placeholder: '<duration>',
    help: 'after how long without a sign of life another replica takes over; the destination raises what is below three halves of its election timeout',
    commands: ['run', 'promote'],
    appliesTo: APPLIES.mirror,
    needs: { option: 'ha' },
  },
} as const satisfies OptionTable;

export interface HaConfig extends ValuesOf<typeof HA_OPTIONS> {}
