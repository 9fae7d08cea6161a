import { APPLIES } from '../../base/model/configuration.ts';
import { DataDir } from '../../storage/data-dir/data-dir.ts';
import { COMMANDS_USING, file, type OptionTable, type ValuesOf } from '../option.ts';
import { duration, flag, logLevel, logSize, path, text, word } from '../values.ts';

/** Options for the process itself: its name, data directory, configuration file and logging. */
export const PROGRAM_OPTIONS = {
  name: {
    schema: text.regex(/^[\w.-]{1,64}$/, 'must be 1 to 64 letters, digits, dots or dashes'),
    default: 'etcd-syncer',
    placeholder: '<name>',
    help: 'selects the configuration that `init --name` has written; also the metric label `pair`',
    commands: COMMANDS_USING.all,
    appliesTo: APPLIES.always,
  },
  dataDir: {
    schema: path.transform(text => new DataDir(text)),
    default: 'etcd-syncer.data',
    placeholder: '<dir>',
    help: 'directory for the local log and state',
    commands: COMMANDS_USING.all,
    appliesTo: APPLIES.always,
  },
  logMaxSize: {
    schema: logSize,
    default: '8GiB',
    placeholder: '<size>',
    help: 'maximum size of the local log of entries; when it is reached, new entries wait at the primary',
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.etcdSource,
  },
  historyRetention: {
    schema: duration,
    default: '0',
    placeholder: '<duration>',
    plausibleSeconds: { min: Number.POSITIVE_INFINITY, unit: 'h' },
    help: 'how long to keep writes for `history`, `undo` and `restore`: 0 keeps none, and `init` normally sets 24h; uses up to --log-max-size and four snapshots in addition to the log',
    commands: COMMANDS_USING.replication,
    appliesTo: APPLIES.etcdSource,
    refusedIn: { zookeeper: 'a history can only be recorded from etcd' },
  },
  afterPromote: {
    schema: flag,
    default: false,
    help: 'if the standby is already promoted, finish any remaining promotion steps and watch the old primary instead of exiting with an error; --archive implies it',
    commands: ['run'],
    appliesTo: APPLIES.pair,
  },
  config: {
    ...file('YAML file of up to 1 MiB whose keys are the flag names'),
    commands: COMMANDS_USING.all,
    appliesTo: APPLIES.always,
  },
  logLevel: {
    schema: logLevel,
    default: 'info',
    placeholder: '<level>',
    help: 'trace, debug, info, warn or error; in a running process, `etcd-syncer log-level` changes it and SIGUSR2 toggles debug',
    commands: [...COMMANDS_USING.source, 'release'],
    appliesTo: APPLIES.always,
  },
  logFormat: {
    schema: word('json', 'console').optional(),
    placeholder: '<format>',
    help: 'json or console (default: console on a terminal, otherwise json)',
    commands: [...COMMANDS_USING.source, 'release'],
    appliesTo: APPLIES.always,
  },
} as const satisfies OptionTable;

export interface ProgramConfig extends ValuesOf<typeof PROGRAM_OPTIONS> {}
