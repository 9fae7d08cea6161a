import { setTimeout as sleep } from 'node:timers/promises';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import { Load, seededRandom } from '../kit/load.ts';
import { PromotePair, reportOf } from '../kit/promote-pair.ts';
import { until } from '../kit/until.ts';
import type { Drill, DrillOptions, Findings } from './findings.ts';
import { spread } from './findings.ts';
import { keysAt } from './keys-at.ts';
import { checkClients, LeaseOwners, makeUsers, WRITTEN_LAST } from './promote-clients.ts';
import { SingleWrites } from './single-writes.ts';

const LONGEST_LOAD_MS = 4_000;
const LEASE_TTL = 8;
const LEASES = 100;
const LEASES_OF_A_KILL = 20;
/** Margin above the highest revision that the source is known to have issued. */
const BUMP = 1_000;
/** Keys of the single writes that are never overwritten or deleted. */
const WRITTEN_ONCE = /^\/single\/once\//;

/** One switchover, and then repeated failovers after SIGKILL of the source. */
export const promote: Drill = {
  name: 'promote',
  about: 'a switchover, and failovers after the source is killed at random moments under load',
  async run(options, findings) {
    await planned(options, findings);
    await unplanned(options, findings);
  },
};

/**
 * Writers stop at a known write. Half of the lease owners move to the destination, and the rest are
 * dead.
 */
async function planned(options: DrillOptions, findings: Findings): Promise<void> {
  await using setup = await PromotePair.start(options);
  const { source, destination, syncer } = setup.pair;
  syncer.start();
  await syncer.caughtUp();
  await makeUsers(source);
  await using owners = await LeaseOwners.start(source.endpoints, LEASES, LEASE_TTL);
  const load = new Load({ endpoints: source.endpoints, seed: options.seed });
  const singles = new SingleWrites(source.endpoints);
  await sleep(3_000);
  await load.stop();
  await singles.stop();
  await source.etcdctl(['put', WRITTEN_LAST, 'the last write']);
  const startedMs = performance.now();
  await using program = setup.startPromote([`--bump-revision=${BUMP}`]);
  await syncer.until(({ promotion }) => promotion?.step === 'settling leases', 120_000);
  const openMs = performance.now() - startedMs;
  const { promotion } = await syncer.status();
  findings.figure('planned: seconds until clients can switch', (openMs / 1_000).toFixed(1));
  findings.check(
    'planned: no loss is reported',
    promotion?.complete === true,
    String(promotion?.complete),
  );
  const last = await destination.etcdctl(['get', WRITTEN_LAST, '--print-value-only']);
  findings.check(
    'planned: the last write was replicated',
    last.trim() === 'the last write',
    last.trim(),
  );
  const expected = await keysAt(source.endpoints, promotion?.revision);
  const actual = await keysAt(destination.endpoints);
  findings.none('planned: differences', expected.differencesTo(actual));
  findings.figure('planned: keys compared', expected.size);
  const revision = promotion?.destination_revision ?? 0;
  const highest = promotion?.highest_revision ?? 0;
  findings.check(
    "planned: revision is above the source's",
    revision > highest + BUMP,
    `${revision} > ${highest} + ${BUMP}`,
  );
  await owners.moveHalf(destination.endpoints);
  const code = await program.exited();
  const { leases } = (await syncer.status()).promotion ?? {};
  findings.check('planned: exit code', code === 0, String(code));
  findings.figure('planned: leases', JSON.stringify(leases));
  findings.none('planned: leases in the wrong state', await owners.faults(destination.endpoints));
  findings.none('planned: client failures', await checkClients(destination, highest));
}

async function unplanned(options: DrillOptions, findings: Findings): Promise<void> {
  const random = seededRandom(options.seed);
  const wrong: string[] = [];
  const rounds: Round[] = [];
  for (let kill = 1; kill <= options.kills; kill += 1) {
    const round = await failoverRound(options, random, kill % 2 === 0);
    rounds.push(round);
    wrong.push(...round.wrong.map(text => `kill ${kill}: ${text}`));
    const { status, beyond } = round;
    console.error(
      `  kill ${kill}: ${round.wrong.length} faults, revision ${status.revision}, the source had ${beyond} more`,
    );
    for (const text of round.wrong) console.error(`    ${text}`);
  }
  const sum = (of: (round: Round) => number): number => rounds.reduce((n, r) => n + of(r), 0);
  findings.none(
    `unplanned, ${options.kills} kills: differences from the source at the reported revision, or client failures`,
    wrong,
  );
  findings.figure(
    'unplanned: keys compared',
    sum(({ keys }) => keys),
  );
  findings.figure(
    'unplanned: leases kept, revoked',
    `${sum(({ leases }) => leases?.alive ?? 0)}, ${sum(({ leases }) => leases?.revoked ?? 0)}`,
  );
  findings.figure(
    'unplanned: seconds until clients can switch, including 5 of waiting for the source',
    spread(
      rounds.map(({ seconds }) => seconds),
      1,
    ),
  );
  findings.figure(
    'unplanned: entries not known to be committed',
    spread(rounds.map(({ status }) => status.unapplied)),
  );
  findings.figure(
    'unplanned: source revisions beyond the reported one',
    spread(rounds.map(({ beyond }) => beyond)),
  );
}

interface Round {
  readonly wrong: readonly string[];
  readonly seconds: number;
  readonly status: PromotionStatus;
  /** Revisions that the source had issued beyond the reported one. */
  readonly beyond: number;
  readonly keys: number;
  readonly leases: PromotionStatus['leases'];
}

/**
 * @param isAlone also kill etcd-syncer, so that `promote` has only the data directory to work from
 */
async function failoverRound(
  options: DrillOptions,
  random: () => number,
  isAlone: boolean,
): Promise<Round> {
  await using setup = await PromotePair.start(options);
  const { source, destination, syncer } = setup.pair;
  const [member] = source.members;
  if (member === undefined) throw new Error('the source has no member');
  syncer.start();
  await syncer.caughtUp();
  await makeUsers(source);
  await using owners = await LeaseOwners.start(source.endpoints, LEASES_OF_A_KILL, LEASE_TTL);
  const load = new Load({ endpoints: source.endpoints, seed: Math.floor(random() * 1e9) });
  const singles = new SingleWrites(source.endpoints);
  await until(() => load.done > 20, 'the load to begin');
  await sleep(random() * LONGEST_LOAD_MS);
  const { confirmed } = (await syncer.status()).positions;
  const arrived = await keysAt(destination.endpoints);
  await member.stop('SIGKILL');
  if (isAlone) await syncer.kill('SIGKILL');
  owners.pause();
  await Promise.all([load.stop(), singles.stop()]);

  const startedMs = performance.now();
  await using program = setup.startPromote(['--accept-loss', `--bump-revision=${BUMP}`]);
  const isOpen = (): boolean => program.stderr.includes('settling leases') || !program.isRunning;
  await until(isOpen, 'the destination to open to clients', 120_000).catch((error: unknown) => {
    throw new Error(`${String(error)}\n${program.stderr.slice(-3_000)}`);
  });
  const seconds = (performance.now() - startedMs) / 1_000;
  const actual = await keysAt(destination.endpoints);
  await owners.moveHalf(destination.endpoints);
  const code = await program.exited();
  const status = reportOf(program, code);
  const wrong: string[] = [];
  if (code !== 0) wrong.push(`exit ${code}: ${JSON.stringify(status.error ?? status.hindrances)}`);
  if (status.complete !== false) wrong.push('promote reports that nothing was lost');
  if ((status.confirmed ?? 0) < confirmed)
    wrong.push(`index ${confirmed} was confirmed earlier, but promote reports ${status.confirmed}`);
  for (const key of arrived.keys()) {
    if (WRITTEN_ONCE.test(key) && !actual.has(key))
      wrong.push(`${key} was replicated and is now missing`);
  }
  wrong.push(...(await owners.faults(destination.endpoints)));

  member.start();
  await source.ready();
  const expected = await keysAt(source.endpoints, status.revision);
  wrong.push(...expected.differencesTo(actual));
  const highest = Math.max(status.highest_revision ?? 0, expected.current);
  if ((status.destination_revision ?? 0) <= highest)
    wrong.push(`revision ${status.destination_revision} is not above the source's ${highest}`);
  wrong.push(...(await checkClients(destination, highest)));
  const beyond = expected.current - status.revision;
  return { wrong, seconds, status, beyond, keys: expected.size, leases: status.leases };
}
