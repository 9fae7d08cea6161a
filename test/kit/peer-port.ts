import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import type { EtcdMember } from './cluster.ts';

/* Queries of a member's peer port, which need neither a login nor a leader. */

const TIMEOUT_MS = 30_000;

export interface ListedMember {
  /** In decimal. */
  readonly id: string;
  readonly name?: string;
  readonly peerURLs: readonly string[];
  readonly clientURLs?: readonly string[];
  readonly isLearner?: boolean;
}

export async function membersListedBy(member: EtcdMember): Promise<ListedMember[]> {
  return JSON.parse((await get(member, '/members')).replaceAll(/"id":(\d+)/g, '"id":"$1"'));
}

/** Describes the hash of all keys and their history. */
export async function hashOf(member: EtcdMember): Promise<string> {
  const { hash, compact_revision, header } = JSON.parse(
    await get(member, '/members/hashkv', '{"revision":0}'),
  );
  return `${hash} at revision ${header.revision}, compacted at ${compact_revision}`;
}

async function get({ peerUrl }: EtcdMember, path: string, body = ''): Promise<string> {
  const sent = request(`${peerUrl}${path}`, {
    agent: false,
    headers: { 'Content-Length': body.length },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const [response] = await once(sent.end(body), 'response');
  return await text(response);
}
