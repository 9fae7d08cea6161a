import { InvalidArgumentError } from 'commander';
import { shellQuote } from '../../base/util/shell-quote.ts';
import type { Option } from '../../config/option.ts';
import { OPTIONS, type OptionName } from '../../config/options.ts';

/* Builds the shell commands that `bootstrap` and `lift` print for the operator to run. */

/** A member of the destination cluster (the standby) that the commands will restore. */
export interface StandbyMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** Printed when the operator has not listed the members. */
const PLACEHOLDER_MEMBERS: readonly StandbyMember[] = [{ name: 'NAME', peerUrls: ['PEER-URL'] }];
/**
 * etcd's --initial-cluster-token, which distinguishes clusters that have the same member names and
 * URLs, such as a standby and its predecessor.
 */
const DEFAULT_CLUSTER_TOKEN = 'etcd-standby';

/**
 * Parses the syntax of etcd's `--initial-cluster`: comma-separated name=URL pairs. A name may
 * appear with several URLs.
 */
export function parseMembers(text: string): readonly StandbyMember[] {
  const members = new Map<string, string[]>();
  for (const part of text.split(',')) {
    const [, name = '', url = ''] = /^([^=\s]+)=(https?:\/\/[^\s/]+)$/.exec(part) ?? [];
    if (url === '') {
      throw new InvalidArgumentError(
        'must have the form s1=https://10.1.0.1:2380,s2=https://10.1.0.2:2380.',
      );
    }
    members.set(name, [...(members.get(name) ?? []), url]);
  }
  return [...members].map(([name, peerUrls]) => ({ name, peerUrls }));
}

interface RestoreOptions {
  /** The new cluster's token. Members with a different token cannot join it. */
  readonly token?: string;
  /** Additional flags for `etcdutl snapshot restore`. */
  readonly flags?: readonly string[];
}

/**
 * Returns one command per standby member, which restores `file` into that member's data directory.
 */
export function restoreCommands(
  file: string,
  members: readonly StandbyMember[] = PLACEHOLDER_MEMBERS,
  { token = DEFAULT_CLUSTER_TOKEN, flags = [] }: RestoreOptions = {},
): readonly string[] {
  const cluster = members
    .flatMap(({ name, peerUrls }) => peerUrls.map(url => `${name}=${url}`))
    .join();
  return members.map(({ name, peerUrls }) =>
    formatCommand('etcdutl snapshot restore', [
      shellQuote(file),
      `--name=${shellQuote(name)}`,
      `--initial-advertise-peer-urls=${shellQuote(peerUrls.join())}`,
      `--initial-cluster=${shellQuote(cluster)}${members === PLACEHOLDER_MEMBERS ? ',...' : ''}`,
      `--initial-cluster-token=${token}`,
      '--data-dir=/var/lib/etcd',
      ...flags,
    ]),
  );
}

/**
 * Returns an `etcd-syncer run` command with the options that the current command was given, minus
 * any passwords.
 */
export function runCommandOf(flags: Record<string, unknown>): string {
  const given = (Object.entries(OPTIONS) as [OptionName, Option][]).flatMap(([name, option]) => {
    const value = flags[name];
    if (value === undefined || name === 'join' || !option.commands.includes('run')) return [];
    const text = Array.isArray(value) ? value.join() : String(value);
    const isLogin = name === 'sourceUser' || name === 'destUser';
    return [`--${option.flag}=${shellQuote(isLogin ? text.replace(/:.*/s, '') : text)}`];
  });
  const hasDestination = flags.destEndpoints !== undefined || flags.config !== undefined;
  const destination = hasDestination ? [] : ['--dest-endpoints=CLIENT-URLS-OF-THE-STANDBY'];
  return formatCommand('etcd-syncer run --join', [...given, ...destination]);
}

function formatCommand(command: string, args: readonly string[]): string {
  return [command, ...args].join(' \\\n    ');
}
