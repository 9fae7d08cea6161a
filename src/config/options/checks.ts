import { APPLIES } from '../../base/model/configuration.ts';
import type { OptionTable } from '../option.ts';
import { count, duration, percent, timer } from '../values.ts';

/** Options for the comparisons that `run` performs on a schedule. */
export const CHECKS_OPTIONS = {
  checkInterval: {
    schema: timer,
    default: '0',
    placeholder: '<duration>',
    plausibleSeconds: { min: 60, unit: 'm' },
    help: 'how often to compare the standby with the primary, by reading their keys at a limited rate; needs --source-endpoints; 0 = never',
    commands: ['run'],
    appliesTo: APPLIES.etcdPair,
    refusedIn: {
      zookeeper:
        'scheduled checks need an etcd source; compare a ZooKeeper source with `etcd-syncer check`',
    },
  },
  checkMaxRate: {
    schema: count,
    default: '5000',
    placeholder: '<n>',
    help: 'maximum keys per second that a scheduled check reads from each cluster; 0 = no limit',
    commands: ['run'],
    appliesTo: APPLIES.etcdPair,
    needs: { option: 'checkInterval' },
  },
  checkMaxLoad: {
    schema: percent,
    default: '50',
    placeholder: '<percent>',
    help: 'maximum percentage of time that a scheduled check spends reading each cluster; slower responses lead to longer pauses',
    commands: ['run'],
    appliesTo: APPLIES.etcdPair,
    needs: { option: 'checkInterval' },
  },
  checkMaxLag: {
    schema: duration,
    default: '5s',
    placeholder: '<duration>',
    plausibleSeconds: { max: 300 },
    help: 'pause a scheduled check while the replication lag exceeds this; 0 = never pause',
    commands: ['run'],
    appliesTo: APPLIES.etcdMirror,
    needs: { option: 'checkInterval' },
  },
  checkSample: {
    schema: percent,
    default: '100',
    placeholder: '<percent>',
    help: 'percentage of values and TTLs that a scheduled check compares, a different part each time; key names and their leases are always compared in full',
    commands: ['run'],
    appliesTo: APPLIES.etcdMirror,
    needs: { option: 'checkInterval' },
  },
} as const satisfies OptionTable;
