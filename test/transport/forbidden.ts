import { header } from '../kit/http-record.ts';
import { readConfChange } from '../kit/raftpb.ts';
import type { Sent } from './wiretap.ts';

/** Facts about the cluster that the learner was a member of. */
export interface ClusterFacts {
  readonly learnerId: bigint;
  /** The etcd version of its members, as N.N.N. */
  readonly version: string;
  /** The last raft index that the cluster reported at the end of the test. */
  readonly lastIndex: number;
  /**
   * The learner was promoted to a voter. It may propose its own removal and must answer vote
   * requests.
   */
  readonly isPromoted: boolean;
  /** The learner's process was down for a while, so requests from that time have no response. */
  readonly wasAway?: boolean;
}

const CONF_CHANGE = 1;
const REMOVE_NODE = 1;

/** Responses to a leader or candidate, and the two requests that a learner may make. */
const ALLOWED = [
  'MsgAppResp',
  'MsgHeartbeatResp',
  'MsgVoteResp',
  'MsgPreVoteResp',
  'MsgReadIndex',
  'MsgProp',
];

/**
 * The ways in which a learner could harm the source. Each rule checks the recorded traffic and
 * returns one line per violation.
 */
export const FORBIDDEN = {
  /**
   * rafthttp/stream.go dial: 410 means "the member has been permanently removed", and the voter
   * shuts down.
   */
  gone: ({ answers }: Sent) => withStatus(answers, 410),
  /** rafthttp/pipeline.go post, util.go checkPostResponse: 403 shuts the voter down. */
  forbidden: ({ answers }: Sent) => withStatus(answers, 403),
  /** rafthttp/util.go serverVersion: semver.Must panics. */
  versionHeader: ({ answers, requests }: Sent, { version }: ClusterFacts) =>
    [
      ...answers.map(({ path, answer }) => ({
        path,
        reported: header(answer, 'x-server-version'),
      })),
      ...requests.map(({ path, request }) => ({
        path,
        reported: header(request, 'x-server-version'),
      })),
    ]
      .filter(({ reported }) => reported !== undefined && reported !== version)
      .map(({ path, reported }) => `X-Server-Version ${reported} with ${path}`),
  /** rafthttp/msgappv2_codec.go decode: frames of type 1 and 2 are trusted. */
  msgapp: ({ msgapp }: Sent) =>
    [...msgapp].filter(byte => byte !== 0).map(byte => `byte ${byte} on a msgapp stream`),
  /** No proposal is allowed, except a promoted learner's removal of itself. */
  proposals: ({ messages }: Sent, { learnerId, isPromoted }: ClusterFacts) =>
    messages
      .filter(({ name }) => name === 'MsgProp')
      .flatMap(({ entries }) => {
        const [entry] = entries;
        if (entry === undefined || entries.length !== 1) return [`${entries.length} entries`];
        if (entry.type !== CONF_CHANGE) return [`an entry: ${entry.data.toString('hex')}`];
        const { id, type, nodeId } = readConfChange(entry.data);
        const isOwnRemoval = type === REMOVE_NODE && nodeId === learnerId && id !== 0n;
        return isPromoted && isOwnRemoval ? [] : [`a conf change: ${entry.data.toString('hex')}`];
      }),
  /**
   * raft.go stepLeader: from 3.6 on, the leader panics. In earlier versions, the learner would miss
   * entries.
   */
  acknowledgements: ({ messages }: Sent, { lastIndex }: ClusterFacts) =>
    messages
      .filter(({ name, index }) => name === 'MsgAppResp' && index > lastIndex)
      .map(({ index }) => `index ${index} acknowledged, the last is ${lastIndex}`),
  /** raft.go Step: a higher term deposes the leader. */
  terms: ({ messages, termsGiven }: Sent) =>
    messages
      .filter(({ name, term }) =>
        name === 'MsgProp' || name === 'MsgReadIndex' ? term !== 0 : !termsGiven.has(term),
      )
      .map(({ name, term }) => `${name} of term ${term}, given: ${[...termsGiven].join(' ')}`),
  /**
   * The learner sends no candidate or leader messages. It votes only in response to a request,
   * after being promoted.
   */
  campaigns: ({ messages }: Sent) =>
    messages.filter(({ name }) => !ALLOWED.includes(name)).map(({ name }) => name),
  /** Every message must carry the learner's own ID as its sender. */
  names: ({ messages }: Sent, { learnerId }: ClusterFacts) =>
    messages
      .filter(({ from }) => from !== learnerId)
      .map(({ name, from }) => `${name} in the name of ${from.toString(16)}`),
  /** corrupt.go: a wrong hash raises a CORRUPT alarm. */
  hashes: ({ answers }: Sent) =>
    answers
      // Status 0 means that the member disconnected before the response.
      .filter(
        ({ path, status }) => path.startsWith('/members/hashkv') && status > 0 && status < 400,
      )
      .map(({ status }) => `hashkv answered with ${status}`),
  /**
   * cluster_util.go GetClusterFromRemotePeers: a joining member trusts the first list it gets, and
   * exits if it is not on it.
   */
  members: ({ answers }: Sent) =>
    answers
      .filter(({ path, status }) => path === '/members' && status === 200)
      .map(({ answer }) => `members: ${answer?.body.toString()}`),
  /** An accepted request that gets no response blocks a 3.4 or 3.5 leader forever. */
  unanswered: ({ answers }: Sent, { wasAway = false }: ClusterFacts) =>
    answers
      .filter(({ path, status }) => path === '/version' && status === 0 && !wasAway)
      .map(({ path }) => `${path} was not answered`),
} as const satisfies Record<string, (sent: Sent, facts: ClusterFacts) => string[]>;

/** Returns the violations of all rules. */
export function allForbidden(sent: Sent, facts: ClusterFacts): string[] {
  return Object.values(FORBIDDEN).flatMap(find => find(sent, facts));
}

function withStatus(answers: Sent['answers'], status: number): string[] {
  return answers
    .filter(answer => answer.status === status)
    .map(({ method, path }) => `${status} to ${method} ${path}`);
}
