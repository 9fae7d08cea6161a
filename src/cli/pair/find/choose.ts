import { SyncerError } from '../../../base/errors/errors.ts';
import { printable } from '../../../base/util/printable.ts';
import { shellQuote } from '../../../base/util/shell-quote.ts';
import type { Config } from '../../../config/options.ts';
import { overlap } from '../../../etcd/client/endpoint-url.ts';
import { addressesOf, describeClusters } from '../describe.ts';

/* Decides which pair is meant by a command that names none. It does no I/O. */

/** A running service, a data directory or a configuration file that the command could mean. */
export interface Candidate {
  readonly kind: 'service' | 'folder' | 'file';
  /** The file, or else the data directory. */
  readonly path: string;
  /** Set for the file NAME.yaml of a named configuration, and for its data directory. */
  readonly name?: string | undefined;
  /** Set for a NAME.yaml that is a copy of this other file, and still leads to that one's pair. */
  readonly copyOf?: string | undefined;
  /** Without symbolic links; undefined for a file that cannot be read. */
  readonly dataDir: string | undefined;
  /** False if a user other than the caller or root controls it. */
  readonly isTrusted: boolean;
  /** Only for comparing and listing; undefined if they cannot be read. */
  readonly options: Config | undefined;
}

export interface Choice {
  readonly chosen: Candidate | undefined;
  readonly warning?: string;
}

/**
 * Throws CONFIG_INVALID if the candidates disagree. A command that only reads gets the first with a
 * warning instead, unless one was set up with a name, or several services are running and none has
 * the working directory's data.
 *
 * @param candidates in order of preference, with the services first
 */
export function choose(candidates: readonly Candidate[], isReadOnly: boolean): Choice {
  const distinct = withoutCovered(candidates);
  const usable = candidates.filter(isUsable);
  const preferred = usable.some(each => each.isTrusted)
    ? usable.filter(each => each.isTrusted)
    : usable;
  const services = preferred.filter(({ kind }) => kind === 'service');
  const folder = candidates.find(({ kind }) => kind === 'folder');
  const local = services.find(({ dataDir }) => dataDir === folder?.dataDir);
  const chosen = local ?? preferred[0];
  if (distinct.length <= (chosen === undefined ? 0 : 1)) return { chosen };

  const isEdited = ({ kind, dataDir }: Candidate): boolean =>
    kind === 'file' && services.some(service => service.dataDir === dataDir);
  const noteOn = (each: Candidate): string =>
    isEdited(each) ? '; if you have edited its endpoints, restart the service' : '';
  const list = distinct
    .map(each => `\n  ${flagOf(each)}  # ${describe(each)}${noteOn(each)}`)
    .join('');
  if (isReadOnly && !distinct.some(isInitNamed) && (local !== undefined || services.length <= 1)) {
    const warning =
      chosen &&
      `using ${flagOf(chosen)}, but this command could mean these, which \`etcd-syncer status --all\` shows:${list}`;
    return { chosen, ...(warning && { warning }) };
  }
  const text =
    distinct.length === 1
      ? 'the only pair on this host is not used by default. If you mean it, add this flag'
      : `this command could mean ${distinct.length} pairs or instances on this host${isReadOnly ? ', which `etcd-syncer status --all` shows' : ''}. Add one of these flags`;
  throw new SyncerError('CONFIG_INVALID', `${text}:${list}`);
}

/** Returns one candidate for each pair or instance. */
export function withoutCovered(candidates: readonly Candidate[]): Candidate[] {
  const distinct: Candidate[] = [];
  for (const candidate of candidates)
    if (!distinct.some(earlier => covers(earlier, candidate))) distinct.push(candidate);
  return distinct;
}

/** True if the file also states its name, unlike one that merely lies in a configuration folder. */
export function isInitNamed({ name, options }: Candidate): boolean {
  return name !== undefined && name === options?.name;
}

/**
 * A file that does not state its name may be a draft or a backup, which must not stop a command
 * without flags. So may one that cannot be read, unless the host has only named configurations.
 */
export function withoutStrayFiles(candidates: readonly Candidate[]): Candidate[] {
  const mayBeStray = (each: Candidate): boolean =>
    each.kind === 'file' && each.name !== undefined && !isInitNamed(each);
  const areAllNamed = candidates.every(each => mayBeStray(each) || isInitNamed(each));
  return candidates.filter(each => !mayBeStray(each) || (areAllNamed && !each.options));
}

/** Another user's service is reached through its socket, which needs none of its files. */
function isUsable({ kind, isTrusted, options }: Candidate): boolean {
  return kind === 'service' || (isTrusted && (kind === 'folder' || options !== undefined));
}

/** True if a command that uses `first` also does what a user of `other` expects. */
export function covers(first: Candidate, other: Candidate): boolean {
  if (first.copyOf !== undefined || other.copyOf !== undefined) return false;
  if (isInitNamed(first) && isInitNamed(other) && first.name !== other.name) return false;
  const [a, b] = [first.options, other.options];
  const relation = a && b ? compare(a, b) : 'unknown';
  // The operator may swap the endpoints in the file after a failback, or edit them before a restart.
  if (first.dataDir !== undefined && first.dataDir === other.dataDir)
    return relation !== 'different' || (first.kind === 'service' && sharesCluster(a, b));
  // Of two stopped directories, either may be outdated. Any user can claim a pair's endpoints.
  const isInCharge = first.kind === 'service' && first.isTrusted && other.kind !== 'service';
  return isInCharge && relation === 'same' && (!isInitNamed(other) || a?.name === other.name);
}

export function compare(a: Config, b: Config): 'same' | 'reversed' | 'different' | 'unknown' {
  const [one, two] = [addressesOf(a), addressesOf(b)];
  if ([one.source, one.destination, two.source, two.destination].some(urls => urls.length === 0))
    return 'unknown';
  if (a.checkpointPrefix !== b.checkpointPrefix) return 'different';
  if (overlap(one.source, two.source) && overlap(one.destination, two.destination)) return 'same';
  const isReversed = overlap(one.source, two.destination) && overlap(one.destination, two.source);
  return isReversed ? 'reversed' : 'different';
}

/** True if the options agree on one of the clusters, as after the other's members were replaced. */
function sharesCluster(a: Config | undefined, b: Config | undefined): boolean {
  if (a === undefined || a.checkpointPrefix !== b?.checkpointPrefix) return false;
  const [one, two] = [addressesOf(a), addressesOf(b)];
  return overlap(one.source, two.source) || overlap(one.destination, two.destination);
}

export function describeChoice(chosen: Candidate): string {
  const clusters = chosen.options && describeClusters(chosen.options, 1);
  return `Using ${flagOf(chosen)}${clusters === undefined ? '' : `, the pair of ${clusters}`}.`;
}

export function describeCopy({ path, copyOf }: Candidate): string | undefined {
  return (
    copyOf &&
    `${path} has the data directory of ${copyOf}, so it is no configuration of its own: move it out of that folder. To add a configuration, use \`etcd-syncer init\` with a new --name`
  );
}

export function describeUnused(candidate: Candidate): string {
  return `warning: using the default --data-dir and --http-listen. For the pair on this host (${describe(candidate)}), add ${flagOf(candidate)}`;
}

export function flagOf({ kind, name, path }: Candidate): string {
  if (name !== undefined) return `--name=${name}`;
  return `--${kind === 'file' ? 'config' : 'data-dir'}=${shellQuote(path)}`;
}

function describe({ kind, isTrusted, options }: Candidate): string {
  const text = [
    options ? describeClusters(options) : 'its options cannot be read',
    kind === 'service' ? 'running' : 'not running',
    !isTrusted && 'another user can change it',
  ]
    .filter(Boolean)
    .join('; ');
  return printable(text);
}
