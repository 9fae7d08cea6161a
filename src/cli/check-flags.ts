import { Option as CommanderOption, InvalidArgumentError } from 'commander';
import { SyncerError } from '../base/errors/errors.ts';
import { utf8ToByteString } from '../base/model/bytes.ts';
import type { FilterConfig } from '../config/key-filter.ts';
import type { DestinationConfig } from '../config/options/destination.ts';
import type { Config } from '../config/options.ts';
import { requireClientPorts } from '../config/required.ts';
import { checkOptionsOf } from '../mirror/check/check.ts';

/** The flags of `check`, beside the options of the shared table. */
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

/** Errors: CONFIG_INVALID for flags that do not go together. */
export function requireSense(config: Config, flags: CheckFlags, hasScope: boolean): void {
  const fault =
    flawOf(flags, hasScope) ??
    (config.source === 'zookeeper' ? noEtcd(flags) : undefined) ??
    (config.mode === 'replica' ? mirrorOnly(flags) : undefined);
  if (fault !== undefined) throw new SyncerError('CONFIG_INVALID', fault);
  if (flags.snapshot === undefined) requireClientPorts(config);
}

function flawOf(flags: CheckFlags, hasScope: boolean): string | undefined {
  if ((flags.snapshot === undefined) !== (flags.clusterId === undefined)) {
    return '--snapshot and --cluster-id go together';
  }
  if (flags.snapshot !== undefined && flags.sample !== 100) {
    return '--sample is for a running source: a snapshot is at hand as a whole';
  }
  if (flags.yes === true && flags.repair !== true) return '--yes is for --repair';
  if (flags.snapshot !== undefined && (flags.logins ?? flags.resume) !== undefined) {
    return '--logins and --resume are for a running source';
  }
  if (flags.snapshot !== undefined && flags.repair === true) {
    return '--repair is for a running source: a snapshot is of the past';
  }
  return hasScope ? undefined : '--only-prefix names keys that --prefix leaves out';
}

function mirrorOnly({ snapshot, repair }: CheckFlags): string | undefined {
  if (snapshot === undefined && repair !== true) return undefined;
  return '--repair and --snapshot are for --mode=mirror. To repair a member in replica mode, start it with an empty data directory';
}

function noEtcd({ snapshot, logins, resume }: CheckFlags): string | undefined {
  if ((snapshot ?? logins ?? resume) === undefined) return undefined;
  return '--snapshot, --logins and --resume need an etcd as the source, and --source=zookeeper names none';
}

/** Returns the check's options: the defaults from `run`'s configuration, overridden by the flags. Errors: CONFIG_INVALID. */
export function optionsOf(
  config: FilterConfig & DestinationConfig,
  flags: CheckFlags,
): ReturnType<typeof checkOptionsOf> {
  const options = checkOptionsOf(config);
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

/** An option of its own: commander reads --no-x as the opposite of --x, which `--auth <mode>` is. */
export function flag(long: string, name: string, help: string): CommanderOption {
  const option = new CommanderOption(long, help);
  option.negate = false;
  option.attributeName = () => name;
  return option;
}

export function parsePercent(text: string): number {
  const percent = Number(text.replace(/%$/, ''));
  if (!(percent > 0 && percent <= 100)) {
    throw new InvalidArgumentError('must be a share above 0 and up to 100.');
  }
  return percent;
}
