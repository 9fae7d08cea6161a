import type { MembershipState } from '../../base/model/changes.ts';
import { type PublishForm, publishForm } from '../../raft/publish-form.ts';
import type { MemberAnswer, NoAnswer } from './member-answers.ts';

/*
 * With --publish-name, the learner proposes its name to the source, as every etcd member does at
 * start-up, so that `member list` shows it as started. This file is the pure safety check for that
 * proposal; publisher.ts polls the members and sends it.
 */

/** A consistent view of everything that the decision to publish depends on. */
export interface PublishInputs {
  readonly memberId: bigint;
  readonly name: string;
  /** The membership as of the locally applied entries. */
  readonly membership: MembershipState;
  /** The other members as of the committed entries, which may be ahead of the applied ones. */
  readonly others: readonly bigint[];
  readonly answers: ReadonlyMap<bigint, MemberAnswer | NoAnswer>;
}

type PublishVerdict =
  | { readonly kind: 'published' }
  | { readonly kind: 'refused'; readonly reason: string }
  /**
   * `form` is the entry's encoding, v2 or v3. `facts` summarizes it and the members' versions; the
   * publisher proposes only after two consecutive polls have given the same summary.
   */
  | { readonly kind: 'allowed'; readonly form: PublishForm; readonly facts: string };

/**
 * Decides whether it is safe to propose the learner's name, and in which encoding. An attributes
 * entry for an unknown member, or in an encoding that a member cannot decode, crashes that member
 * on every start. Any doubt therefore results in a refusal.
 */
export function decidePublish(inputs: PublishInputs): PublishVerdict {
  const { memberId, name, membership, others, answers } = inputs;
  const { members, removed, clusterVersion } = membership;
  const learner = members.get(memberId);
  if (removed.has(memberId)) return refused('the learner was removed');
  if (learner === undefined)
    return refused('the entry that adds the learner has not been applied locally');
  if (!learner.isLearner) return refused('the learner was promoted to voter');
  if (learner.name === name && learner.clientUrls.length === 0) return { kind: 'published' };
  const known = [...members.keys()].filter(id => id !== memberId);
  if (!sameIds(known, others)) return refused('the membership is changing');
  const validAnswers: MemberAnswer[] = [];
  for (const id of known) {
    const answer = answers.get(id);
    const label = `member ${id.toString(16)}`;
    if (answer === undefined) return refused(`${label} was not queried`);
    if ('failure' in answer) return refused(`${label} does not answer: ${answer.failure}`);
    const problem = answerProblem(answer, inputs);
    if (problem !== undefined) return refused(`${label} ${problem}`);
    validAnswers.push(answer);
  }
  const form = publishForm(
    validAnswers.map(({ server }) => server),
    clusterVersion,
  );
  if (typeof form !== 'string') return refused(form.refused);
  const memberVersions = known
    .map((id, i) => `${id.toString(16)}=${validAnswers[i]?.server}`)
    .sort();
  return { kind: 'allowed', form, facts: [form, clusterVersion, ...memberVersions].join(' ') };
}

function answerProblem(
  answer: MemberAnswer,
  { memberId, membership }: PublishInputs,
): string | undefined {
  const { cluster, downgrade, members } = answer;
  const { clusterVersion } = membership;
  if (cluster !== clusterVersion) {
    return `reports cluster version ${cluster}, but the log has ${clusterVersion || 'none'}`;
  }
  if (downgrade) return 'reports a downgrade in progress';
  if (members.get(memberId) !== true) return 'does not list etcd-syncer as a learner';
  if (!sameIds([...members.keys()], [...membership.members.keys()])) {
    return 'reports a member list that differs from the log';
  }
  return undefined;
}

function sameIds(a: readonly bigint[], b: readonly bigint[]): boolean {
  const set = new Set(a);
  return a.length === b.length && b.every(id => set.has(id));
}

function refused(reason: string): PublishVerdict {
  return { kind: 'refused', reason };
}
