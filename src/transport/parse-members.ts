import { SyncerError } from '../base/errors/errors.ts';
import type { Member } from '../base/model/changes.ts';
import { stringsIn } from '../etcd/wire/conf-change.ts';

/**
 * Parses a /members response. Member IDs are JSON numbers that can exceed 2^53, so they are quoted
 * before parsing.
 */
export function parseMembers(text: string, url: string): Member[] {
  let json: unknown;
  try {
    json = JSON.parse(quoteIds(text));
  } catch (error) {
    throw new SyncerError(
      'PEER_UNREACHABLE',
      `${url}/members did not return JSON`,
      { url },
      { cause: error },
    );
  }
  if (!Array.isArray(json))
    throw new SyncerError('PEER_UNREACHABLE', `${url}/members did not return a list`, { url });
  return json.map(item => parseMember(item, url));
}

/** Quotes the digits in `"id": digits`, except inside strings. */
function quoteIds(text: string): string {
  return text.replaceAll(
    /"(?:[^"\\]|\\.)*"\s*(?::\s*(\d+))?/g,
    (match, digits: string | undefined) =>
      digits !== undefined && match.startsWith('"id"') ? `"id":"${digits}"` : match,
  );
}

function parseMember(item: unknown, url: string): Member {
  const fields = (typeof item === 'object' && item !== null ? item : {}) as Record<string, unknown>;
  if (typeof fields.id !== 'string' || !/^\d{1,20}$/.test(fields.id)) {
    throw new SyncerError('PEER_UNREACHABLE', `${url}/members lists a member without an ID`, {
      url,
    });
  }
  return {
    id: BigInt.asUintN(64, BigInt(fields.id)),
    name: typeof fields.name === 'string' ? fields.name : '',
    peerUrls: stringsIn(fields.peerURLs),
    clientUrls: stringsIn(fields.clientURLs),
    isLearner: fields.isLearner === true,
  };
}
