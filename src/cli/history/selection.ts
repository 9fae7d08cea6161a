import { type Command, InvalidArgumentError, Option } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { isExclusive, useOf } from '../../client-apps/survey/leased-keys.ts';
import { sampleOf } from '../../client-apps/survey/sample-values.ts';
import { DEFAULT_ROOT, inNamespace } from '../../history/kubernetes.ts';
import { findRoot } from '../../history/kubernetes-root.ts';
import {
  ALWAYS,
  type Interval,
  type Intervals,
  type KeyTest,
  keyTestOf,
  type Selection,
  unionOf,
} from '../../history/selection.ts';
import type { LockTest } from '../../history/undo/undo.ts';
import { parseCount } from '../options/command-options.ts';
import type { Mapping } from '../pair/undo-mapping.ts';
import type { CommandLine } from './command-line.ts';
import type { HistoryInput } from './input.ts';
import { parseTime } from './parse-time.ts';

/* The flags with which `history` and `undo` select writes. */

export interface SelectionFlags {
  readonly revisions?: Intervals;
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  readonly user?: readonly string[];
  readonly deletes?: boolean;
  readonly key?: readonly string[];
  readonly keyPrefixes?: readonly string[];
  readonly match?: readonly string[];
  readonly exclude?: readonly string[];
  readonly excludedPrefixes?: readonly string[];
  readonly namespace?: string;
  /** Not a flag: see `withRoot`. */
  readonly root?: ByteString | undefined;
}

/** Call this before `addOptions`: the prefixes that are configured for replication select nothing here. */
export function addSelectionFlags(command: Command): Command {
  const repeated = (flags: string, help: string, name?: string): Option => {
    const option = new Option(flags, `${help}; can be repeated`).argParser(collect);
    if (name !== undefined) option.attributeName = () => name;
    return option;
  };
  return command
    .option('--revisions <ranges>', 'only these revisions, as in 4711,4720..5002', parseRevisions)
    .option('--since <time>', 'only from this time on: 2026-03-01T14:05:00Z, or 90m ago', parseTime)
    .option('--until <time>', 'only up to this time', parseTime)
    .addOption(
      repeated(
        '--user <name>',
        "only the writes of this etcd user; Kubernetes' users are only in its audit log",
      ),
    )
    .option('--deletes', 'only deletes')
    .addOption(repeated('--key <key>', 'only this key'))
    .addOption(repeated('--prefix <prefix>', 'only keys with this prefix', 'keyPrefixes'))
    .addOption(repeated('--match <pattern>', 'only keys that match, where * stands for anything'))
    .option('--namespace <name>', 'only this Kubernetes namespace and its objects', parseNamespace)
    .addOption(repeated('--exclude <pattern>', 'not this key, or those that match'))
    .addOption(
      repeated('--exclude-prefix <prefix>', 'not the keys with this prefix', 'excludedPrefixes'),
    );
}

/** @param nameOf returns another name by which a key can be selected or excluded */
export function selectionOf(flags: SelectionFlags, nameOf?: Mapping): Selection {
  const { revisions, since, until, user, deletes } = flags;
  if (since !== undefined && until !== undefined && since > until)
    throw new SyncerError('CONFIG_INVALID', '--since is later than --until');
  const hasTimes = since !== undefined || until !== undefined;
  return {
    isSelected: selectedKeys(flags, nameOf),
    revisions,
    times: hasTimes ? { from: since ?? ALWAYS.from, to: until ?? ALWAYS.to } : undefined,
    users: user?.map(utf8ToByteString),
    onlyDeletes: deletes,
  };
}

/** Adds the Kubernetes prefix that --namespace refers to. */
export async function withRoot<Flags extends SelectionFlags>(
  flags: Flags,
  { timelines, workspace }: Pick<HistoryInput, 'timelines' | 'workspace'>,
): Promise<Flags> {
  if (flags.namespace === undefined) return flags;
  const prefixes = (flags.keyPrefixes ?? []).map(utf8ToByteString);
  return { ...flags, root: await findRoot(timelines, prefixes, workspace) };
}

/** A lock that --key names, by either name, is undone like any other key. */
export function lockTestOf(flags: SelectionFlags, nameOf?: Mapping): LockTest {
  const given = (flags.key ?? []).map(utf8ToByteString);
  const named = new Set([...given, ...given.flatMap(key => nameOf?.(key) ?? [])]);
  return (key, lease, value) => {
    if (named.has(key)) return false;
    const use = useOf({ key, lease }, sampleOf(key, value));
    return use === 'unknown' ? undefined : isExclusive(use);
  };
}

/** Exclusions alone select nothing in particular. */
export function hasSelection(flags: SelectionFlags): boolean {
  return (
    choosesWrites(flags) ||
    (flags.key ?? flags.keyPrefixes ?? flags.match ?? flags.namespace) !== undefined
  );
}

/** True if the flags tell some of a key's writes from its others. */
export function choosesWrites({ revisions, since, until, user, deletes }: SelectionFlags): boolean {
  return (revisions ?? since ?? until ?? user ?? deletes) !== undefined;
}

/** --key, --prefix and --match add to each other. --namespace and the exclusions narrow that. */
function selectedKeys(flags: SelectionFlags, nameOf?: Mapping): KeyTest | undefined {
  const { keyPrefixes = [], match = [], excludedPrefixes = [], exclude = [], namespace } = flags;
  const byEitherName = (test: KeyTest | undefined): KeyTest | undefined =>
    test && nameOf ? key => test(key) || test(nameOf(key) ?? key) : test;
  const isExcluded = byEitherName(keyTestOf(excludedPrefixes, exclude));
  const tests: KeyTest[] = [
    byEitherName(keyTestOf(keyPrefixes, match, flags.key)) ?? [],
    namespace === undefined ? [] : inNamespace(flags.root ?? DEFAULT_ROOT, namespace),
    isExcluded === undefined ? [] : ((key => !isExcluded(key)) satisfies KeyTest),
  ].flat();
  return tests.length === 0 ? undefined : key => tests.every(test => test(key));
}

/** Parses a list of `A..B`, `A..`, `..B` and `A`. */
export function parseRevisions(text: string, previous?: Intervals): Intervals {
  const earlier = previous?.parts ?? (previous ? [previous] : []);
  return unionOf([...earlier, ...text.split(',').map(parseRange)]);
}

export function formatRevisions(revisions: Intervals): string {
  const { parts = [revisions] } = revisions;
  const end = (to: number): string => (to === ALWAYS.to ? '' : String(to));
  return parts.map(({ from, to }) => (from === to ? from : `${from}..${end(to)}`)).join();
}

/** A time such as `20m` would select other writes by the time that the command is run. */
export function withFixedTimes(line: CommandLine, { since, until }: SelectionFlags): CommandLine {
  const fix = (fixed: CommandLine, flag: string, timeMs: number | undefined): CommandLine =>
    timeMs === undefined ? fixed : fixed.set(flag, new Date(timeMs).toISOString());
  return fix(fix(line, '--since', since), '--until', until);
}

function parseRange(text: string): Interval {
  const [, first, last = first] = /^(\d*)(?:\.\.(\d*))?$/.exec(text) ?? [];
  const from = first ? parseCount(first) : ALWAYS.from;
  const to = last ? parseCount(last) : ALWAYS.to;
  if ((first || last) && from <= to) return { from, to };
  throw new InvalidArgumentError('must be revisions or ascending ranges, as in 4711,4720..5002.');
}

function parseNamespace(text: string, previous?: string): string {
  if (previous !== undefined) throw new InvalidArgumentError('can be given only once.');
  if (/^[a-z\d]([a-z\d-]*[a-z\d])?$/.test(text)) return text;
  throw new InvalidArgumentError('must be the name of a Kubernetes namespace.');
}

/** An empty value is usually an unset shell variable, and would select every key. */
function collect(value: string, previous: readonly string[] = []): string[] {
  if (value === '') throw new InvalidArgumentError('must not be empty.');
  return [...previous, value];
}
