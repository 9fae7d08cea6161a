import { APPLIES } from '../../base/model/configuration.ts';
import type { OptionTable, ValuesOf } from '../option.ts';
import { count, duration, percent, timer } from '../values.ts';

/** Comparisons that `run` makes from time to time. */
export const CHECKS_OPTIONS = {
  checkInterval: {
    schema: timer,
    default: '0',
    placeholder: '<duration>',
    help: 'compare the destination with the source this often, as `check` does (in replica mode: by their hashes); needs --source-endpoints; 0 = never',
    commands: ['run'],
    appliesTo: APPLIES.etcdSource,
    refusedIn: {
      zookeeper:
        'scheduled checks need an etcd source; compare a ZooKeeper source with `etcd-syncer check`',
    },
  },
  checkMaxRate: {
    schema: count,
    default: '5000',
    placeholder: '<n>',
    help: 'keys a second that --check-interval reads of each side; 0 = no limit',
    commands: ['run'],
    appliesTo: APPLIES.etcdMirror,
    needs: { option: 'checkInterval' },
  },
  checkMaxLoad: {
    schema: percent,
    default: '50',
    placeholder: '<percent>',
    help: 'share of the time that --check-interval may read each side: the slower it answers, the longer it is left alone',
    commands: ['run'],
    appliesTo: APPLIES.etcdMirror,
    needs: { option: 'checkInterval' },
  },
  checkMaxLag: {
    schema: duration,
    default: '5s',
    placeholder: '<duration>',
    help: '--check-interval waits while replication lags more than this; 0 = it does not look',
    commands: ['run'],
    appliesTo: APPLIES.etcdMirror,
    needs: { option: 'checkInterval' },
  },
  checkSample: {
    schema: percent,
    default: '100',
    placeholder: '<percent>',
    help: 'share of the values and TTLs that --check-interval compares, another part each time; keys and bindings are compared all',
    commands: ['run'],
    appliesTo: APPLIES.etcdMirror,
    needs: { option: 'checkInterval' },
  },
} as const satisfies OptionTable;

export interface ChecksConfig extends ValuesOf<typeof CHECKS_OPTIONS> {}
