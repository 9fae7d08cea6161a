import type { AddressType, Answer } from './dns-message.ts';
import { type ResolvConf, searchList } from './system-files.ts';

export interface Query {
  /** Includes the search domain. */
  readonly name: string;
  readonly type: AddressType;
  readonly server: string;
  readonly attempt: number;
}

/** Returns undefined while the query is in flight. */
type AnswerTo = (query: Query) => Answer | undefined;

/**
 * Chooses addresses as Go's resolver does (net/dnsclient_unix.go): the first name of the search list
 * that has any wins, and for each name, the first server that does not fail decides. Returns
 * undefined if the choice depends on a query in flight.
 *
 * Unlike in Go, a name is absent only if no query has failed. The other servers may be public ones
 * that lack the private zone (invariant 12).
 */
export function search(host: string, conf: ResolvConf, answerTo: AnswerTo): Answer | undefined {
  const reasons = new Map<string, Exclude<Answer, { kind: 'found' }>>();
  const addressesOf = (name: string, type: AddressType): readonly string[] | undefined => {
    for (let attempt = 0; attempt < conf.attempts; attempt += 1) {
      for (const server of conf.servers) {
        const answer = answerTo({ name, type, server, attempt });
        if (answer === undefined || answer.kind === 'found') return answer?.addresses;
        if (reasons.get(server)?.kind !== 'failed') reasons.set(server, answer);
        if (answer.kind === 'absent') return [];
      }
    }
    return [];
  };

  const names = searchList(host, conf);
  if (names.length === 0) return { kind: 'absent', reason: 'it is not a valid DNS name' };
  for (const name of names) {
    const [v4, v6] = [addressesOf(name, 'A'), addressesOf(name, 'AAAA')];
    if (v4 === undefined || v6 === undefined) return undefined;
    if (v4.length + v6.length > 0) return { kind: 'found', addresses: [...v4, ...v6] };
  }
  return {
    kind: [...reasons.values()].some(({ kind }) => kind === 'failed') ? 'failed' : 'absent',
    reason: [...reasons]
      .map(([server, { reason }]) => `name server ${server} ${reason}`)
      .join('; '),
  };
}
