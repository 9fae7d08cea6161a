import { Option as CommanderOption, InvalidArgumentError } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { defaultCheckOptions } from '../../check/check.ts';
import { isArchiveOnly } from '../../config/configuration.ts';
import type { FilterConfig } from '../../config/key-filter.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { Config } from '../../config/options.ts';
import { requireClientPorts } from '../../config/required.ts';
import { commandIn, modeOf } from '../modes.ts';

/** The flags that only `check` has, in addition to the shared option table. */
export interface CheckFlags {
  readonly onlyPrefix: string;
  readonly keysOnly?: boolean;
  readonly sample: number;
  readonly seed: number;
  readonly maxRate: number;
  readonly maxLoad: number;
  readonly maxLag: number;
  readonly logins?: string;
  readonly resume?: string;
  readonly limit: number;
  readonly wait: number;
  readonly noLeases?: boolean;
  readonly noAuth?: boolean;
  readonly snapshot?: string;
  readonly clusterId?: bigint;
  readonly repair?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

/**
 * Throws CONFIG_INVALID if the flags conflict with each other, or do not apply to the source or
 * mode.
 *
 * @param hasScope false if --only-prefix and --prefix have no keys in common, which leaves nothing
 *   to compare
 */
export function validateCheckFlags(config: Config, flags: CheckFlags, hasScope: boolean): void {
  const conflict =
    findFlagConflict(flags, hasScope) ??
    findUnusedYes(config, flags) ??
    (config.source === 'zookeeper' ? findEtcdOnlyFlags(flags) : undefined);
  if (conflict !== undefined) throw new SyncerError('CONFIG_INVALID', conflict);
  if (flags.repair === true) commandIn(config, 'check --repair');
  if (flags.snapshot === undefined) requireClientPorts(config);
  else commandIn(config, 'check --snapshot');
}

function findFlagConflict(flags: CheckFlags, hasScope: boolean): string | undefined {
  if (flags.snapshot === undefined && flags.clusterId !== undefined) {
    return '--cluster-id needs --snapshot';
  }
  if (flags.snapshot !== undefined && flags.sample !== 100) {
    return '--sample cannot be combined with --snapshot: a snapshot is always compared in full';
  }
  if (flags.snapshot !== undefined && (flags.logins ?? flags.resume) !== undefined) {
    return '--logins and --resume need a running primary, and cannot be combined with --snapshot';
  }
  if (flags.snapshot !== undefined && flags.repair === true) {
    return '--repair cannot be combined with --snapshot: a repair needs the current state of the primary';
  }
  return hasScope ? undefined : '--only-prefix matches no keys that --prefix replicates';
}

/** True if a flag asks for a part of the keys, or for a gentler way to read them. A hash can do neither. */
export function limitsReading(flags: CheckFlags): boolean {
  const { onlyPrefix, keysOnly, sample, maxRate, maxLoad, resume } = flags;
  const isPartial = onlyPrefix !== '' || keysOnly === true || sample < 100;
  return isPartial || maxRate > 0 || maxLoad < 100 || resume !== undefined;
}

/** Flags that apply only to a standby skip the archive. Throws CONFIG_INVALID if the archive was requested too. */
export function includesArchive(config: Config, flags: CheckFlags): boolean {
  const { repair, snapshot, clusterId, logins, yes, noLeases, noAuth, maxLag } = flags;
  if (config.archive === undefined) {
    if (config.archiveIdentity === undefined) return false;
    throw new SyncerError('CONFIG_INVALID', '--archive-identity needs --archive');
  }
  const isGiven = [repair, snapshot, clusterId, logins, yes, noLeases, noAuth];
  if (!(limitsReading(flags) || maxLag > 0 || isGiven.some(each => each !== undefined)))
    return true;
  if (!isArchiveOnly(config) && config.archiveIdentity === undefined) return false;
  const text =
    "an archive is always checked in full: omit the flags that select, limit or repair a standby's keys. Only --wait and --json apply";
  throw new SyncerError('CONFIG_INVALID', text);
}

function findUnusedYes(config: Config, flags: CheckFlags): string | undefined {
  if (flags.yes !== true || flags.repair === true) return undefined;
  if (!('check --yes' in modeOf(config).commands)) return '--yes needs --repair';
  return limitsReading(flags)
    ? '--yes allows a hash of all keys, and cannot be combined with flags that limit the reading'
    : undefined;
}

function findEtcdOnlyFlags({ snapshot, logins, resume }: CheckFlags): string | undefined {
  if ((snapshot ?? logins ?? resume) === undefined) return undefined;
  return '--snapshot, --logins and --resume need an etcd source, and do not apply to --source=zookeeper';
}

/**
 * Returns the options for a check: defaults from the configuration of `run`, overridden by the
 * flags.
 */
export function checkOptionsFromFlags(
  config: FilterConfig & DestinationConfig,
  flags: CheckFlags,
): ReturnType<typeof defaultCheckOptions> {
  const options = defaultCheckOptions(config);
  return {
    ...options,
    onlyPrefix: utf8ToByteString(flags.onlyPrefix),
    withValues: flags.keysOnly !== true,
    withLeases: flags.noLeases !== true,
    withAuth: flags.noAuth !== true && options.withAuth,
    share: flags.sample / 100,
    seed: flags.seed,
    maxRate: flags.maxRate,
    maxLoad: flags.maxLoad / 100,
    waitMs: flags.wait * 1_000,
  };
}

/**
 * Creates a --no-x flag that stands alone. By default commander treats it as the negation of --x,
 * so --no-auth would overwrite `--auth <mode>`.
 */
export function standaloneFlag(long: string, name: string, help: string): CommanderOption {
  const option = new CommanderOption(long, help);
  option.negate = false;
  option.attributeName = () => name;
  return option;
}

export function parsePercent(text: string): number {
  const percent = Number(text.replace(/%$/, ''));
  if (!(percent > 0 && percent <= 100)) {
    throw new InvalidArgumentError('must be a percentage above 0 and at most 100.');
  }
  return percent;
}
