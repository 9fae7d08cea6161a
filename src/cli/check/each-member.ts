import { errorText } from '../../base/errors/errors.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { withTask } from '../../base/tasks.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { required } from '../../base/util/required.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { type CompareOptions, RETRY_BUDGET_MS } from '../../check/check.ts';
import type { CheckReport } from '../../check/report.ts';
import { RetryBudget } from '../../check/retry-budget.ts';
import type { ComparedMember } from '../../clusters/compared-member.ts';
import { StandbyVoters } from '../../clusters/standby-voters.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { escaped } from '../inspect/snapshot-report.ts';
import { modeOf } from '../modes.ts';
import { type CheckFlags, limitsReading } from './flags.ts';

/*
 * Extends a comparison with the primary, which reads one member of the standby, to all its members.
 * Their revisions show a lost write. Their hashes show a damaged value, and cost the primary nothing.
 */

interface EachMemberOptions {
  readonly config: Pick<Config, 'mode'>;
  readonly flags: CheckFlags;
  readonly common: CompareOptions;
  /** Compares the primary with the standby, as this client reads it. */
  readonly compare: (destination: EtcdClient) => Promise<CheckReport>;
}

interface Reached {
  readonly member: ComparedMember;
  readonly client: EtcdClient;
}

export async function checkEachMember(options: EachMemberOptions): Promise<CheckReport> {
  const { config, flags, common, compare } = options;
  const { destination: client, checkpointPrefix: readableKey, logger, signal } = common;
  const deadlineMs = RETRY_BUDGET_MS;
  using voters = new StandbyVoters({ client, readableKey, isVirtual, deadlineMs, logger });
  const members = await new RetryBudget(logger, signal, RETRY_BUDGET_MS).run(
    "list the standby's members",
    () => orAborted(voters.compare(), signal),
  );
  const level = members.flatMap((member): Reached[] => {
    const client = member.result === 'same' ? voters.clientOf(member) : undefined;
    return client ? [{ member, client }] : [];
  });
  // The checkpoint of a member that has lost a write stands still, as if replication had stopped.
  const hasFrozen =
    modeFacts(config).hasCheckpoint && members.some(({ result }) => result === 'differs');
  const report = await compare((hasFrozen && level[0]?.client) || client);
  // A replica's comparison by hashes has covered the member at each endpoint.
  const isDecided =
    report.isByHash && report.total === 0 && client.endpoints.length >= level.length;
  if (level.length < 2 || isDecided || limitsReading(flags)) return { ...report, members };
  const groups = await withTask("comparing the standby's members", () =>
    orAborted(groupByHash(level, common), signal),
  );
  if (groups.length === 1) return { ...report, members };
  const best = await compareGroups(groups, members, options);
  // Without a repair to plan, the report keeps the keys that the first comparison has found.
  const hasFound = !('check --repair' in modeOf(config).commands) && report.total > 0;
  return hasFound ? { ...report, members: best.members ?? members } : best;
}

/** A member without a comparable hash is a group of its own. */
async function groupByHash(
  level: readonly Reached[],
  { destination, checkpointPrefix, logger }: CompareOptions,
): Promise<readonly (readonly Reached[])[]> {
  const hashes = new Map<Reached, string>();
  try {
    const { revision } = await readHeader(destination, checkpointPrefix);
    // One member hashes at a time, because it applies no writes meanwhile.
    for (const each of level) {
      await readHeader(each.client, checkpointPrefix);
      const { hash, compacted } = await each.client.hashKv(revision);
      // For the revision of a compaction, a member returns the hash that it had then.
      if (compacted < revision) hashes.set(each, `${hash} since ${compacted}`);
    }
  } catch (error) {
    logger.info({ reason: errorText(error) }, "could not hash the standby's members");
  }
  return [...Map.groupBy(level, each => hashes.get(each) ?? each).values()];
}

/**
 * Hashes can differ although no key does, so one member of each group is compared with the primary.
 * Returns the report of the best one. What the others lack beyond that, no repair could write.
 */
async function compareGroups(
  groups: readonly (readonly Reached[])[],
  members: readonly ComparedMember[],
  { common, compare }: EachMemberOptions,
): Promise<CheckReport> {
  const reports = new Map<ComparedMember, CheckReport>();
  for (const group of groups) {
    const { member, client } = required(group[0], 'a member of the group');
    common.logger.info(`reading the keys of standby member ${member.name}`);
    const report = await compare(client);
    for (const each of group) reports.set(each.member, report);
  }
  const best = [...reports.values()].reduce((a, b) => (b.total < a.total ? b : a));
  const withResult = (member: ComparedMember): ComparedMember => {
    const { total, first } = reports.get(member) ?? best;
    if (total === best.total) return member;
    const example = first[0] ? `, such as ${escaped(first[0].subject)}` : '';
    const reason = `${formatCountOf(total, 'difference')} from the primary${example}`;
    return { ...member, result: 'differs', reason };
  };
  return { ...best, members: members.map(withResult) };
}
