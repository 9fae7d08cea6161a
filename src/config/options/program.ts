import { APPLIES } from '../../base/model/configuration.ts';
import { DataDir } from '../../storage/data-dir/data-dir.ts';
import { file, NEEDING, type OptionTable, type ValuesOf } from '../option.ts';
import { flag, logLevel, logSize, path, word } from '../values.ts';

/** The data directory, the configuration file and the log lines. */
export const PROGRAM_OPTIONS = {
  dataDir: {
    schema: path.transform(text => new DataDir(text)),
    default: 'etcd-syncer.data',
    placeholder: '<dir>',
    help: 'local log and state',
    commands: NEEDING.anything,
    appliesTo: APPLIES.always,
  },
  logMaxSize: {
    schema: logSize,
    default: '8GiB',
    placeholder: '<size>',
    help: 'size of the local log at which entries are no longer acknowledged',
    commands: NEEDING.replication,
    appliesTo: APPLIES.etcdSource,
  },
  afterPromote: {
    schema: flag,
    default: false,
    help: 'when the destination was promoted: do what `promote` left to do and wait, instead of exiting with an error',
    commands: ['run'],
    appliesTo: APPLIES.always,
  },
  config: {
    ...file('YAML file with options by their flag names'),
    commands: NEEDING.anything,
    appliesTo: APPLIES.always,
  },
  logLevel: {
    schema: logLevel,
    default: 'info',
    placeholder: '<level>',
    help: 'trace, debug, info, warn or error; `etcd-syncer log-level` changes that of a running process, SIGUSR2 switches it between debug and back',
    commands: NEEDING.source,
    appliesTo: APPLIES.always,
  },
  logFormat: {
    schema: word('json', 'console').optional(),
    placeholder: '<format>',
    help: 'json or console (default: console on a terminal, else json)',
    commands: NEEDING.source,
    appliesTo: APPLIES.always,
  },
} as const satisfies OptionTable;

export interface ProgramConfig extends ValuesOf<typeof PROGRAM_OPTIONS> {}
