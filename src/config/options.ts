import { type Option, optionOf, type ValuesOf } from './option.ts';
import { ARCHIVE_OPTIONS } from './options/archive.ts';
import { CHECKS_OPTIONS } from './options/checks.ts';
import { DESTINATION_OPTIONS } from './options/destination.ts';
import { GATEWAY_OPTIONS } from './options/gateway.ts';
import { HA_OPTIONS } from './options/ha.ts';
import { HTTP_OPTIONS } from './options/http.ts';
import { LEARNER_OPTIONS } from './options/learner.ts';
import { PROGRAM_OPTIONS } from './options/program.ts';
import { PROMOTION_OPTIONS } from './options/promotion.ts';
import { REPLICA_OPTIONS } from './options/replica.ts';
import { REPLICATION_OPTIONS } from './options/replication.ts';
import { SOURCE_OPTIONS } from './options/source.ts';

/* The option table. load.ts fills it from flags, the environment and the configuration file. */

/** The option groups by heading, in the order that the help and docs/reference/generated/options.md use. */
const GROUPS = {
  Source: SOURCE_OPTIONS,
  'Learner at the source': LEARNER_OPTIONS,
  Destination: DESTINATION_OPTIONS,
  'Mode, and the standby in replica mode': REPLICA_OPTIONS,
  'What is replicated, and how': REPLICATION_OPTIONS,
  Archive: ARCHIVE_OPTIONS,
  'Scheduled checks': CHECKS_OPTIONS,
  Promotion: PROMOTION_OPTIONS,
  'High availability': HA_OPTIONS,
  'HTTP port': HTTP_OPTIONS,
  Gateway: GATEWAY_OPTIONS,
  'Data directory, logging and general options': PROGRAM_OPTIONS,
} as const;

const ROWS = {
  ...SOURCE_OPTIONS,
  ...LEARNER_OPTIONS,
  ...DESTINATION_OPTIONS,
  ...REPLICA_OPTIONS,
  ...REPLICATION_OPTIONS,
  ...ARCHIVE_OPTIONS,
  ...CHECKS_OPTIONS,
  ...PROMOTION_OPTIONS,
  ...HA_OPTIONS,
  ...HTTP_OPTIONS,
  ...GATEWAY_OPTIONS,
  ...PROGRAM_OPTIONS,
} as const;

export type OptionName = keyof typeof ROWS;

/**
 * All options. The flags, environment variables, file keys, help and docs/reference/generated/options.md are all
 * derived from this table.
 */
export const OPTIONS = Object.fromEntries(
  Object.entries(ROWS).map(([name, row]) => [name, optionOf(name, row)]),
) as Readonly<Record<OptionName, Option>>;

/**
 * All parsed values. Code that needs only one group takes a narrower type, such as SourceConfig or
 * HttpConfig.
 */
export interface Config extends ValuesOf<typeof ROWS> {
  /**
   * With --source=zookeeper, the quorum addresses given in --source-endpoints. `sourceEndpoints` is
   * then empty.
   */
  readonly ensemble: readonly string[];
  /** Whether writes are forwarded after a switchover or failback: unless that was explicitly refused. */
  readonly forwardsAfterSwitchover: boolean;
  /**
   * False if the options list both the standby's real and its virtual members. `run` then neither
   * adopts a cluster nor asks another instance for a virtual member.
   */
  readonly managesStandby: boolean;
  /** True while a mirror's direction is reversed: each password is then in the other variable. */
  readonly hasSwappedLogins?: boolean;
  /** The standby's client URLs while the direction is reversed, which are --source-endpoints. */
  readonly reversedEndpoints?: readonly string[];
  /** True if no option overrides the virtual members' URLs (virtual-urls.ts). */
  readonly derivesVirtualUrls: boolean;
  /** The flags with which a command finds a service that runs with this configuration. */
  readonly serviceFlags: Readonly<Partial<Record<OptionName, unknown>>>;
}

/** Lists the options in table order, each with its heading. */
export function optionsByHeading(): readonly (readonly [OptionName, Option, string])[] {
  return Object.entries(GROUPS).flatMap(([heading, group]) =>
    (Object.keys(group) as OptionName[]).map(name => [name, OPTIONS[name], heading] as const),
  );
}

/** ETCD_SYNCER_SOURCE_ENDPOINTS for source-endpoints. */
export function environmentName(flagName: string): string {
  return `ETCD_SYNCER_${flagName.toUpperCase().replaceAll('-', '_')}`;
}
