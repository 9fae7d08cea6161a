import { isKubernetesObject, KUBERNETES_PREFIX } from '../../client-apps/kubernetes.ts';
import {
  type ByteString,
  fromByteString,
  prefixEnd,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import type { KeyRecord, StateReader } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { type FilterConfig, keyFilterOf } from '../../config/key-filter.ts';
import type { Status } from '../../server/status/status.ts';
import { unmatchedPrefixes } from '../source-api/unmatched-prefixes.ts';

/** How many excluded keys are passed in search of a replicated one. */
const MAX_SKIPPED = 1_000;

type Keys = Pick<StateReader, 'scanKeys'>;

/** Says what kind of keys the pair replicates, from the first key under each prefix. */
export class KeySurvey {
  /** undefined until the first update. */
  result: Status['keys'];
  readonly #config: FilterConfig;
  readonly #filter: KeyFilter;
  /** A prefix of locks or registrations may be empty for a while, so one match is enough. */
  readonly #matched = new Set<ByteString>();

  constructor(config: FilterConfig) {
    this.#config = config;
    this.#filter = keyFilterOf(config);
  }

  update(state: Keys): void {
    const prefixes = this.#config.prefix.filter(prefix => prefix !== '').map(utf8ToByteString);
    const registered = this.#firstUnder(KUBERNETES_PREFIX, state);
    let isKubernetes =
      registered !== undefined && isKubernetesObject(KUBERNETES_PREFIX, registered.value);
    for (const prefix of prefixes.length > 0 ? prefixes : this.#filter.sourcePrefixes) {
      const first = this.#firstUnder(prefix, state);
      if (first !== undefined) this.#matched.add(prefix);
      isKubernetes ||= first !== undefined && isKubernetesObject(prefix, first.value);
    }
    const unmatched = prefixes.filter(prefix => !this.#matched.has(prefix));
    // One empty prefix among several may be waiting for its keys. A wildcard is a mistake.
    const faulty =
      unmatched.length === prefixes.length
        ? unmatched
        : unmatched.filter(prefix => prefix.includes('*'));
    const [text] = unmatchedPrefixes(this.#config, prefix => !faulty.includes(prefix));
    const empty = unmatched.map(prefix => fromByteString(prefix).toString());
    this.result = {
      kubernetes: isKubernetes,
      ...(prefixes.length === 0 && { no_prefix: true }),
      unmatched: faulty.length > 0 ? text : undefined,
      empty_prefixes: empty.length > 0 ? empty : undefined,
    };
  }

  #firstUnder(prefix: ByteString, state: Keys): KeyRecord | undefined {
    if (!this.#filter.overlapsPrefixes(prefix) || this.#filter.isExcluded(prefix)) return undefined;
    const narrower = this.#filter.sourcePrefixes.filter(each => each.startsWith(prefix));
    for (const start of narrower.length > 0 ? narrower : [prefix]) {
      let skipped = 0;
      for (const [key, record] of state.scanKeys(start, prefixEnd(start))) {
        skipped += 1;
        if (this.#filter.map(key) !== undefined || skipped > MAX_SKIPPED) return record;
      }
    }
    return undefined;
  }
}
