import { APPLIES } from '../../base/model/configuration.ts';
import type { OptionTable, ValuesOf } from '../option.ts';
import { flag, httpUrl, text, timer, wholeSeconds } from '../values.ts';

const ONE_WRITER = 'the instances elect the active one at the standby, so run a single service';

/**
 * Options for running several etcd-syncer processes ("instances"), of which one is active and
 * replicates.
 */
export const HA_OPTIONS = {
  ha: {
    schema: flag,
    default: false,
    help: 'run as one of several instances, one active and the others passive; needs --source-endpoints, and --join with --source=raft',
    commands: ['run', 'promote'],
    appliesTo: APPLIES.pair,
    refusedIn: { archive: ONE_WRITER, 'archive-watch': ONE_WRITER },
  },
  instanceName: {
    schema: text.optional(),
    placeholder: '<name>',
    help: 'name of this instance with --ha (default: the host name)',
    commands: ['run', 'promote'],
    appliesTo: APPLIES.pair,
    needs: { option: 'ha' },
  },
  instanceUrl: {
    schema: httpUrl.optional(),
    placeholder: '<url>',
    help: "URL at which other instances reach this instance's HTTP port with --ha (default: --http-listen)",
    commands: ['run', 'promote'],
    appliesTo: APPLIES.pair,
    needs: { option: 'ha' },
  },
  haLeaseTtl: {
    schema: timer.pipe(wholeSeconds.min(1, 'must be at least 1s')),
    default: '2s',
    placeholder: '<duration>',
    plausibleSeconds: { max: 300 },
    help: "how long the active instance may be unresponsive before another takes over; the effective minimum is 1.5 times the standby's election timeout",
    commands: ['run', 'promote'],
    appliesTo: APPLIES.mirror,
    needs: { option: 'ha' },
  },
} as const satisfies OptionTable;

export interface HaConfig extends ValuesOf<typeof HA_OPTIONS> {}
