import { isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import { type Finding, ok, skipped, warning } from '../../base/errors/finding.ts';
import type { Logger } from '../../base/logger.ts';
import { type ByteString, prefixEnd, utf8ToByteString } from '../../base/model/bytes.ts';
import type { StateReader } from '../../base/model/changes.ts';
import { type FilterConfig, keyFilterOf } from '../../config/key-filter.ts';

const CHECK = 'prefixes';
const CODE = 'PREFIX_UNMATCHED';

/**
 * Returns true if the source has a key under a prefix, or undefined if that cannot be determined.
 */
export type HasKeys = (prefix: ByteString) => boolean | undefined;

/**
 * Describes each --prefix and --exclude-prefix that matches nothing. These are only warnings, since
 * the keys may be created later.
 */
export function unmatchedPrefixes(config: FilterConfig, hasKeys: HasKeys): string[] {
  const filter = keyFilterOf(config);
  const what = config.source === 'zookeeper' ? 'node' : 'key';
  const prefixWarnings = config.prefix.flatMap(prefix => {
    const bytes = utf8ToByteString(prefix);
    if (filter.isExcluded(bytes)) {
      return `--prefix=${prefix} matches no ${what}: --exclude-prefix excludes all of it`;
    }
    const isMatched = prefix === '' || (hasKeys(bytes) ?? !prefix.includes('*'));
    if (isMatched) return [];
    const advice = wildcardAdvice('prefix', prefix) ?? 'Check its spelling';
    return `--prefix=${prefix} matches no ${what} of the primary, so nothing is replicated for it yet. ${advice}`;
  });
  // Excluding keys that do not exist yet is normal, so only the form of an exclusion is checked.
  const exclusionWarnings = config.excludePrefix.flatMap(prefix => {
    if (!filter.overlapsPrefixes(utf8ToByteString(prefix))) {
      return `--exclude-prefix=${prefix} excludes nothing: it is outside every --prefix. Give it in full, not relative to --prefix`;
    }
    const advice = wildcardAdvice('exclude-prefix', prefix);
    return advice === undefined ? [] : `--exclude-prefix=${prefix} is taken literally. ${advice}`;
  });
  return [...prefixWarnings, ...exclusionWarnings];
}

function wildcardAdvice(flag: string, prefix: string): string | undefined {
  if (!prefix.includes('*')) return undefined;
  const literal = prefix.replace(/\*+$/, '');
  const isTrailing = literal !== '' && !literal.includes('*');
  return `Wildcards are not supported${isTrailing ? `: use --${flag}=${literal}` : ''}`;
}

/**
 * The preflight check for prefixes that match nothing.
 *
 * @param hasKeys a function that queries the source, or the reason why it cannot be queried
 */
export async function checkPrefixes(
  config: FilterConfig,
  hasKeys: ((prefix: ByteString) => Promise<boolean>) | string,
): Promise<readonly Finding[]> {
  const answers = new Map<ByteString, boolean>();
  let whyUnknown: string | undefined;
  const prefixes = config.prefix.filter(prefix => prefix !== '').map(utf8ToByteString);
  for (const prefix of prefixes) {
    try {
      if (typeof hasKeys === 'string') whyUnknown = hasKeys;
      else answers.set(prefix, await hasKeys(prefix));
    } catch (cause) {
      const { code, message } = toSyncerError(cause);
      // A learner or an observer can replicate without permission to read as a client.
      if (!isSourceAccessDenied(code)) throw cause;
      whyUnknown = message;
    }
  }
  const texts = unmatchedPrefixes(config, prefix => answers.get(prefix));
  if (texts.length > 0) return texts.map(text => warning(CHECK, CODE, text));
  if (whyUnknown !== undefined) {
    return [skipped(CHECK, `cannot check whether each --prefix matches anything: ${whyUnknown}`)];
  }
  return prefixes.length === 0 ? [] : [ok(CHECK, 'each --prefix matches data at the primary')];
}

/**
 * The same check for `run`, against the local copy of the source. Call it once that copy has caught
 * up.
 */
export function logUnmatchedPrefixes(
  config: FilterConfig,
  state: Pick<StateReader, 'scanKeys'>,
  logger: Logger,
): void {
  const hasRange = (start: string, end: string | undefined): boolean => {
    const [first] = state.scanKeys(start as ByteString, end as ByteString | undefined);
    return first !== undefined;
  };
  const hasKeys = (prefix: ByteString): boolean =>
    // In ZooKeeper, a node has descendants only if it exists itself, and /dubbo2 is not under
    // /dubbo.
    config.source === 'zookeeper' && !prefix.endsWith('/')
      ? hasRange(prefix, `${prefix}\0`)
      : hasRange(prefix, prefixEnd(prefix));
  for (const text of unmatchedPrefixes(config, hasKeys)) logger.warn({ code: CODE }, text);
}
