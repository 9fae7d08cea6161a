import { type Option, optionOf, type ValuesOf } from './option.ts';
import { CHECKS_OPTIONS } from './options/checks.ts';
import { DESTINATION_OPTIONS } from './options/destination.ts';
import { HA_OPTIONS } from './options/ha.ts';
import { HTTP_OPTIONS } from './options/http.ts';
import { SEAT_OPTIONS } from './options/learner.ts';
import { PROGRAM_OPTIONS } from './options/program.ts';
import { STANDBY_OPTIONS } from './options/replica.ts';
import { REPLICATION_OPTIONS } from './options/replication.ts';
import { SOURCE_OPTIONS } from './options/source.ts';

/*
 * Options from flags, environment and file. Read this file, then load.ts. Nothing here connects to anybody.
 */

/** The groups by their headings, in the order of the help and of docs/options.md. */
const GROUPS = {
  Source: SOURCE_OPTIONS,
  'Learner at the source': SEAT_OPTIONS,
  Destination: DESTINATION_OPTIONS,
  'Mode, and the standby in replica mode': STANDBY_OPTIONS,
  'What is replicated, and how': REPLICATION_OPTIONS,
  'Scheduled checks': CHECKS_OPTIONS,
  'High availability': HA_OPTIONS,
  'HTTP port': HTTP_OPTIONS,
  'This program': PROGRAM_OPTIONS,
} as const;

const ROWS = {
  ...SOURCE_OPTIONS,
  ...SEAT_OPTIONS,
  ...DESTINATION_OPTIONS,
  ...STANDBY_OPTIONS,
  ...REPLICATION_OPTIONS,
  ...CHECKS_OPTIONS,
  ...HA_OPTIONS,
  ...HTTP_OPTIONS,
  ...PROGRAM_OPTIONS,
} as const;

export type OptionName = keyof typeof ROWS;

/** Every option, once: flags, environment, file, help and docs/options.md come from it. */
export const OPTIONS = Object.fromEntries(
  Object.entries(ROWS).map(([name, row]) => [name, optionOf(name, row)]),
) as Readonly<Record<OptionName, Option>>;

/** All parsed values. Code that needs only one group takes SourceConfig, HttpConfig ... */
export interface Config extends ValuesOf<typeof ROWS> {
  /** With --source=zookeeper what --source-endpoints names: the quorum ports of its servers, where no etcd answers. */
  readonly ensemble: readonly string[];
}

/** The table in its order, each option with the heading that it stands under. */
export function optionsByHeading(): readonly (readonly [OptionName, Option, string])[] {
  return Object.entries(GROUPS).flatMap(([heading, group]) =>
    (Object.keys(group) as OptionName[]).map(name => [name, OPTIONS[name], heading] as const),
  );
}

/** ETCD_SYNCER_SOURCE_ENDPOINTS for source-endpoints. */
export function environmentName(flagName: string): string {
  return `ETCD_SYNCER_${flagName.toUpperCase().replaceAll('-', '_')}`;
}
