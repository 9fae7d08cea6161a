import { shellQuote } from '../base/util/shell-quote.ts';
import { appliesIn } from '../config/applicability.ts';
import {
  BACKGROUND_LEASE_LIMIT_SECONDS,
  LEASE_LIMIT_SECONDS,
  NO_FENCE,
  PROMOTION_OPTIONS,
  type PromotionConfig,
} from '../config/options/promotion.ts';
import type { Config } from '../config/options.ts';
import { reversePromotion } from '../config/reverse-promotion.ts';
import { defaultBumpLimit, optionFlags, type PromotionRequest } from './types.ts';

/* Turns the options that were decided in advance into a promotion's request. Pure. */

/**
 * The options that are set, for the current direction, as /status and POST /v1/promote name them.
 * Spreading one over another overrides it.
 */
export interface PromotionOptions {
  /** null = turned off. */
  readonly bump_margin?: number | null | undefined;
  readonly bump_limit?: number | undefined;
  readonly lease_grace?: number | undefined;
  readonly lease_grace_prefix?: readonly string[] | undefined;
  readonly lease_limit?: number | undefined;
  readonly keep_watches?: boolean | undefined;
  readonly skip_compaction?: boolean | undefined;
  readonly leases_in_background?: boolean | undefined;
  readonly fence_command?: string | undefined;
  /** The program for the cluster that is the standby now. It is not run. */
  readonly standby_fence_command?: string | undefined;
  readonly fence_timeout?: number | undefined;
}

type Name = keyof PromotionConfig;

const FIELDS: Readonly<Record<Name, keyof PromotionOptions>> = {
  bumpRevision: 'bump_margin',
  bumpLimit: 'bump_limit',
  leaseGrace: 'lease_grace',
  leaseGracePrefix: 'lease_grace_prefix',
  leaseLimit: 'lease_limit',
  keepWatches: 'keep_watches',
  skipCompaction: 'skip_compaction',
  leasesInBackground: 'leases_in_background',
  fenceCommand: 'fence_command',
  destFenceCommand: 'standby_fence_command',
  fenceTimeout: 'fence_timeout',
};

export const ONLY_STANDBY_FENCE =
  'a fence command is stored only for the cluster that is now the standby, so fence the primary yourself';

export function pickOptions(
  values: PromotionConfig,
  isWanted: (name: Name) => boolean,
): PromotionOptions {
  const names = (Object.keys(PROMOTION_OPTIONS) as Name[]).filter(isWanted);
  const all = {
    ...values,
    bumpRevision: values.bumpRevision === false ? null : values.bumpRevision,
  };
  return Object.fromEntries(
    names.flatMap(name => (all[name] === undefined ? [] : [[FIELDS[name], all[name]]])),
  );
}

export function inDirection(config: Config, isReversed: boolean): Config {
  return isReversed ? { ...config, ...reversePromotion(config) } : config;
}

/** Returns a service's options, without those that are off or belong to the other mode. */
export function storedOptions(config: Config): PromotionOptions {
  const isOn = (value: unknown): boolean =>
    Array.isArray(value) ? value.length > 0 : value !== false;
  return pickOptions(config, name => appliesIn(name, config) && isOn(config[name]));
}

/** Returns the request that `promote --accept-loss` makes with these options. */
export function failoverWith(options: PromotionOptions = {}): PromotionRequest {
  const bumpMargin = options.bump_margin ?? undefined;
  const { lease_grace: leaseGrace = 0, lease_grace_prefix: prefixes = [] } = options;
  return {
    dryRun: false,
    acceptLoss: true,
    check: false,
    bumpMargin,
    bumpLimit: options.bump_limit ?? defaultBumpLimit(bumpMargin),
    leaseGrace,
    leaseLimit: options.lease_limit ?? LEASE_LIMIT_SECONDS,
    keepWatches: options.keep_watches === true,
    ...(leaseGrace > 0 && prefixes.length > 0 && { leaseGracePrefixes: prefixes }),
    ...(options.skip_compaction && { skipCompaction: true }),
  };
}

/**
 * With --leases-in-background, the time until clients can switch must not grow with the leases. The
 * exception is a grace, which says that owners will keep their leases: an extended TTL would then
 * hide their failures for as long as they run.
 */
export function withBackgroundLimit(options: PromotionOptions): PromotionOptions {
  const { leases_in_background, lease_grace = 0, lease_limit } = options;
  if (leases_in_background !== true || lease_grace > 0) return options;
  return { ...options, lease_limit: lease_limit ?? BACKGROUND_LEASE_LIMIT_SECONDS };
}

export function isFence(program: string | undefined): program is string {
  return program !== undefined && program !== NO_FENCE;
}

export function hasOnlyStandbyFence(options: PromotionOptions = {}): boolean {
  return options.fence_command === undefined && isFence(options.standby_fence_command);
}

export function fenceFlag(program: string): string {
  return `--fence-command=${shellQuote(program)}`;
}

/** This option concerns the command, so a request does not have it. */
export function backgroundFlags(options: PromotionOptions): string[] {
  return options.leases_in_background ? ['--leases-in-background'] : [];
}

/** Lists what the options change about a failover, as flags. */
export function describeOptions(options: PromotionOptions = {}): string {
  const fence = [options.fence_command].filter(isFence).map(fenceFlag);
  return [...optionFlags(failoverWith(options)), ...fence, ...backgroundFlags(options)].join(' ');
}
