import { Load } from '../kit/load.ts';
import { Pair } from '../kit/pair.ts';
import { until } from '../kit/until.ts';
import type { Drill, DrillOptions } from './findings.ts';

const MEMBER_COMMANDS = [
  { command: 'remove', code: 'SEAT_REMOVED' },
  { command: 'promote', code: 'SEAT_PROMOTED' },
] as const;

/** Removes the learner, or makes it a voter, while etcd-syncer is running. */
export const learner: Drill = {
  name: 'seat',
  about: 'member remove and member promote under load, on sources of one and of three members',
  async run(options, findings) {
    const failed: string[] = [];
    for (const { command, code } of MEMBER_COMMANDS) {
      for (const sourceSize of [1, 3]) {
        const wrong: string[] = [];
        for (let round = 0; round < options.seats; round += 1) {
          wrong.push(...(await endMembership(options, sourceSize, command, code, failed)));
        }
        findings.none(
          `member ${command}, source of ${sourceSize}, ${options.seats} times: deviations from ${code}, exit 3 and a working source`,
          wrong,
        );
      }
    }
    findings.figure('failed requests', failed.length === 0 ? 'none' : failed.join('; '));
  },
};

async function endMembership(
  options: DrillOptions,
  sourceSize: number,
  command: string,
  code: string,
  failed: string[],
): Promise<string[]> {
  await using pair = await Pair.start({ ...options, sourceSize });
  const { syncer, source } = pair;
  syncer.start();
  await syncer.caughtUp();
  const load = new Load({ endpoints: source.endpoints, seed: options.seed });
  await until(() => load.done > 100, 'the load to begin');
  const id = (await syncer.status()).source.member_id;
  // On a short log, a few entries in flight are a tenth of it, and etcd then refuses to promote a
  // learner (isLearnerReady, server.go).
  await until(async () => {
    await source.etcdctl(['member', command, id]);
    return true;
  }, `member ${command}`);
  const exit = await syncer.exited();
  const { done } = load;
  await until(() => load.done > done + 100, 'the source to keep serving');
  await load.stop();
  if (load.failed > 0) failed.push(`${load.failed} at ${command}: ${load.lastFailure}`);
  const wrong: string[] = [];
  if (exit !== 3) wrong.push(`exit ${exit}`);
  if (!syncer.output.includes(code)) wrong.push(`no ${code} in: ${syncer.output.slice(-300)}`);
  if ((await source.etcdctl(['member', 'list'])).includes(syncer.peerUrl)) {
    wrong.push('the learner is still a member');
  }
  return wrong;
}
