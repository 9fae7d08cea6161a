import { distance } from 'fastest-levenshtein';

const MAX_SUGGESTIONS = 3;
/** Shorter words are substrings of too many names to give useful suggestions. */
const MIN_PART_LENGTH = 4;

/**
 * Returns the names that a mistyped word most likely meant: the nearest by edit distance, or else those that contain
 * it. Case and punctuation are ignored.
 */
export function closestNames(word: string, names: readonly string[]): string[] {
  const wanted = normalizeName(word);
  const distances = names.map(name => distance(wanted, normalizeName(name)));
  const minDistance = Math.min(...distances);
  const isTypo = minDistance <= Math.max(1, Math.floor(wanted.length / 4));
  return names
    .filter((name, i) =>
      isTypo
        ? distances[i] === minDistance
        : wanted.length >= MIN_PART_LENGTH && normalizeName(name).includes(wanted),
    )
    .slice(0, MAX_SUGGESTIONS);
}

/** Makes `log-full`, `LOG_FULL` and `LogFull` equal. */
export function normalizeName(name: string): string {
  return name.replaceAll(/[^a-z\d]/gi, '').toLowerCase();
}
