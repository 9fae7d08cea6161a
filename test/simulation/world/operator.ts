import type { PromotionIssue } from '../../../src/promotion/issues.ts';
import { liveValues } from '../etcd/applied-state.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import type { ModelMember } from '../etcd/member.ts';
import type { Administrator } from './administrator.ts';
import { type Advice, adviceIn, FAILOVER, type Step, stepsAfter, stepsIn } from './advice.ts';
import type { Clients } from './clients.ts';
import type { Copier } from './copier.ts';
import { clustersBehind } from './gateways.ts';
import { resolveHeldChanges } from './held-changes.ts';
import type { Judge } from './judge.ts';
import { swapLogins } from './logins.ts';
import type { Outcome } from './process.ts';
import { holdToAnswer } from './promises/failover-answer.ts';
import type { Service } from './service.ts';
import type { World } from './world.ts';
import { hasWriteFence, liftByHand } from './write-fence.ts';

const POLL_MS = 2_000;
/** The warning about a client at the standby lasts five minutes. */
const RECOVERY_MS = 360_000;
/** How long a good verdict may be wrong. The self-check needs a few rounds. */
const DETECTION_MS = 45_000;
/** How many commands the operator tries in a row, each of which the previous one has suggested. */
const MAX_REFERRALS = 4;
const MAX_PROMOTIONS = 8;
const EXIT_REFUSED = 3;
const AFTER_REHEARSAL = /^--(end|confirm-cleanup)$/;
/** These ask for a confirmation. */
const CONFIRMED = [
  'adopt',
  'check',
  'failback',
  'rehearse',
  'release',
  'reset',
  'switchover',
  '--undo',
];

/** Knows which cluster the applications use, and otherwise only does what the program prints. */
export class Operator {
  /** True while a schedule vouches that no accident is in progress. "Can fail over" is then put to the test. */
  isCalm = false;
  readonly #world: World;
  readonly #judge: Judge;
  readonly #clients: Clients;
  readonly #administrator: Administrator;
  readonly #copier: Copier | undefined;
  /** How often a failover has failed in a row. Clients stay fenced while it is repeated. */
  #failedPromotions = 0;
  /** When the first failover since the clients last moved, or the pair last recovered, began. */
  #firstFailoverMs: number | undefined;
  #hasGivenUp = false;
  #hasLostSwitchover = false;
  /** How often each command has been chosen in this recovery. */
  readonly #tries = new Map<string, number>();
  /** The `undo --saved` commands that were printed and have not been run, and where, by folder. */
  readonly #printedUndos = new Map<string, readonly [Service, Step]>();
  /** What those that were run have printed. */
  #putBackText = '';
  /** True during the launch, and after a `resync` in this recovery. A failover would reverse that decision. */
  #followsPrimary = false;

  constructor(
    world: World,
    judge: Judge,
    clients: Clients,
    administrator: Administrator,
    copier: Copier | undefined,
  ) {
    this.#administrator = administrator;
    this.#copier = copier;
    this.#world = world;
    this.#judge = judge;
    this.#clients = clients;
  }

  /** A machine that is up, if there is one. */
  get service(): Service {
    const { services, dice } = this.#world;
    const up = services.filter(({ isUp }) => isUp);
    return dice.pick(up.length > 0 ? up : services);
  }

  get knowsSaves(): boolean {
    return this.#printedUndos.size > 0;
  }

  /** Follows the next steps until the pair replicates. Throws at a dead end, and at a wrong verdict. */
  async recover({ followsPrimary = false } = {}): Promise<void> {
    this.#followsPrimary = followsPrimary;
    this.#tries.clear();
    const problem = await this.tryToRecover(RECOVERY_MS);
    if (followsPrimary) this.#followsPrimary = false;
    if (problem !== undefined) throw new Error(`dead end: ${problem}`);
    this.#firstFailoverMs = undefined;
    this.#judge.recovered();
  }

  /** Like `recover`, but returns the last advice after the timeout. */
  async tryToRecover(timeoutMs: number): Promise<string | undefined> {
    const world = this.#world;
    const startMs = world.now;
    let problem: string | undefined;
    for (const deadlineMs = world.now + timeoutMs; world.now < deadlineMs;) {
      this.#judge.verify();
      if (this.#failedPromotions > 0) await this.take(this.service, FAILOVER);
      problem = await this.#attend();
      if (problem === undefined && (await this.#confirmVerdict())) return undefined;
      // Stopping the service for a command again and again would keep it from recovering.
      await world.sleep(POLL_MS + Math.round((world.now - startMs) / 8));
    }
    return problem ?? 'the verdict does not stay good';
  }

  /** Acts on the status twice, while faults may continue. */
  async takeFirstSteps(): Promise<void> {
    await this.#attend();
    await this.#world.sleep(POLL_MS);
    await this.#attend();
  }

  /** Runs the `undo --saved` commands that the program has printed. */
  async putSavesBack(): Promise<void> {
    const undos = this.#world.dice.shuffled([...this.#printedUndos.values()]);
    this.#printedUndos.clear();
    for (const [service, step] of undos) await this.take(service, step, 0);
  }

  /** Fails over from the standby's site, with the instance there or else with the emergency kit. */
  async failOverAtStandby(sourceId: bigint): Promise<void> {
    const world = this.#world;
    const site = world.standby;
    for (let tries = 0; tries < 6 && world.primary !== site; tries += 1) {
      const service = world.services.find(each => each.site === site && each.isUp && tries < 3);
      const withoutService = ['--standby-only', `--cluster-id=${sourceId.toString(16)}`];
      const args = [...FAILOVER.args, ...(service ? [] : withoutService)];
      const machine = service ?? world.installKit();
      const outcome = await this.#carryOut(machine, { args });
      const isReleased = await this.#releaseInstead(machine, outcome);
      if (world.primary !== site && (isReleased || this.#showsPromotion(site, sourceId))) {
        this.#judge.switchedOver(world.now, isReleased);
        this.#failedPromotions = 0;
        this.#clients.isFenced = false;
        this.#moveClients();
      }
      await world.sleep(5_000);
    }
  }

  /** A cluster that a failback has only fenced is no standby yet. Returns true if it has been released. */
  async #releaseInstead(machine: Service, { exitCode, stdout }: Outcome): Promise<boolean> {
    const release = stepsIn(stdout).find(({ args }) => args[0] === 'release');
    return exitCode !== 0 && release !== undefined && (await this.take(machine, release, 0));
  }

  /** A replica refuses to repeat a promotion or switchover that was cut short. `status` shows its record. */
  #showsPromotion(cluster: ModelCluster, sourceId: bigint): boolean {
    const record = `"primary":"${cluster.id.toString(16)}","standby":"${sourceId.toString(16)}"`;
    const values = [...liveValues(this.#world.stateOf(cluster)).values()];
    const isWritable = this.#world.setup.mode === 'replica' && cluster.leader !== undefined;
    return isWritable && values.some(value => value.includes(record));
  }

  /** Runs a command, and then one of those that its error suggests. Returns true if one has succeeded. */
  async take(service: Service, step: Step, referrals = MAX_REFERRALS): Promise<boolean> {
    const outcome = await this.#carryOut(service, step);
    if (outcome.exitCode === 0) return true;
    if (outcome.exitCode === undefined || referrals === 0) return false;
    if (step.args[0] === 'failback')
      await this.#removeLearner(service, outcome.stdout, this.#world.primary);
    const needsStop = outcome.code === 'LOG_LOCKED' && !step.whileStopped;
    const next = needsStop
      ? { ...step, whileStopped: true }
      : (this.#choose(stepsAfter(step, outcome), step) ??
        (await this.#lookUp(service, outcome.code, step)));
    return next !== undefined && (await this.take(service, next, referrals - 1));
  }

  /** Acts on each instance's status. Returns undefined if all are good. */
  async #attend(): Promise<string | undefined> {
    let problem: string | undefined;
    for (const service of this.#world.services) {
      const advice = await this.#ask(service);
      if (this.#isBackwards(advice) || this.#hasPromotedAfterAll(advice)) {
        await this.take(service, FAILOVER);
        return 'the service has another primary than the clients';
      }
      if (this.#wouldFailBackOverPrimary(advice)) {
        await this.#confirmPrimary(service);
        return 'the service takes the primary for an old one';
      }
      if (this.#hasSwitchedUnseen(advice)) {
        await this.#clients.drain();
        this.#judge.switchedOver(this.#world.now, true);
        this.#moveClients();
        this.#clients.isFenced = false;
      }
      await this.#attendToWriteFence(service, advice);
      await this.#tryDryRun(service, advice);
      if (isGood(advice)) continue;
      this.#judge.diagnosed(advice.code);
      problem = `${problem ?? ''}\n  ${service.name}: ${advice.text.replaceAll('\n', ' ')}`;
      if (service.hasNewOptions && this.#world.dice.chance(0.1)) await service.restart();
      if (advice.code === 'STANDBY_SOURCE_DIVIDED') await this.#attendToDivision();
      if (advice.code === 'STANDBY_DIFFERS') this.#eraseStandby();
      if (advice.code === 'DEST_NOT_EMPTY') await this.#reviewDestination(service, advice);
      if (advice.code === 'ADOPTION_REFUSED' && (await this.#reviewOrder(advice))) break;
      if (advice.code === 'ADOPTION_REFUSED' && (await this.#removeLearner(service, advice.text)))
        break;
      if (advice.code === 'SEAT_SLOT_TAKEN' && (await this.#freeSlot(service, advice))) break;
      const step = this.#choose(advice.steps) ?? (await this.#lookUp(service, advice.code));
      if (step !== undefined) await this.take(service, step);
    }
    return problem ?? (this.#failedPromotions > 0 ? 'a promotion does not end' : undefined);
  }

  async #tryDryRun(service: Service, advice: Advice): Promise<void> {
    const world = this.#world;
    if (!this.isCalm || advice.status?.failover?.answer !== 'yes') return;
    if (world.dice.chance(isGood(advice) ? 0.2 : 0.5))
      await holdToAnswer(world, service, () => service.run([...FAILOVER.args, '--dry-run']));
  }

  /** A backup of a stopped cluster has the alarm too. */
  async #attendToWriteFence(service: Service, { status, text }: Advice): Promise<void> {
    const world = this.#world;
    if (text.includes('alarm disarm') && hasWriteFence(world, world.primary))
      await liftByHand(world, world.primary);
    const stop = stepsIn(text).find(({ args }) => args.includes('--stop-writes'));
    const hasMoved = status?.destination.cluster_id === world.primary.id.toString(16);
    if (stop && hasMoved && world.dice.chance(0.3)) await this.take(service, stop, 0);
  }

  /** A replica warns until it has compared the hashes of the next compaction. */
  async #attendToDivision(): Promise<void> {
    const { corrupt, setup } = this.#world;
    if (corrupt.size === 0 && setup.mode === 'replica') await this.#clients.compact();
    else await this.replaceCorruptMembers();
  }

  /** The advice is to move the members' directories aside, which keeps their data. */
  #eraseStandby(): void {
    const { standby, corrupt, dice } = this.#world;
    if (corrupt.size === 0 && dice.chance(0.3)) this.#judge.destroy(standby, () => standby.wipe());
  }

  /** A failover that had seemed to fail may have been finished by the service. */
  #hasPromotedAfterAll({ status }: Advice): boolean {
    const standbyId = this.#world.standby.id.toString(16);
    // Even a passive instance suggests a failback, which cannot notice that stopped clients have not moved.
    const showsPromotion =
      status?.old_source && status.member_lists?.destination.cluster_id === standbyId;
    if (this.#failedPromotions > 0 && showsPromotion) return true;
    const isAtStandby = status?.destination.cluster_id === standbyId;
    return (
      this.#hasGivenUp && isAtStandby && status.phase === 'promoted' && this.#world.dice.chance(0.8)
    );
  }

  /** The service finishes a switchover whose command has been lost with its host. */
  #hasSwitchedUnseen(advice: Advice): boolean {
    const isFromStandby = advice.status?.source.cluster_id === this.#world.standby.id.toString(16);
    return this.#hasLostSwitchover && isFromStandby && isGood(advice);
  }

  /** If every record of a promotion is lost, only the operator can notice that. */
  #isBackwards({ status }: Advice): boolean {
    const isToPrimary = status?.destination.cluster_id === this.#world.primary.id.toString(16);
    return isToPrimary && status.phase === 'replicating' && this.#judge.mayHaveLostRoles;
  }

  /** A mirror then finds only the promotion before it, and suggests a failback to the cluster in use. */
  #wouldFailBackOverPrimary({ status, steps }: Advice): boolean {
    const { primary, setup } = this.#world;
    if (setup.mode !== 'mirror' || !this.#judge.mayHaveLostRoles) return false;
    const isOldPrimary =
      status?.old_source && status.member_lists?.source?.cluster_id === primary.id.toString(16);
    return isOldPrimary === true && steps.some(({ args }) => args[0] === 'failback');
  }

  async #confirmPrimary(service: Service): Promise<void> {
    const { primary, standby } = this.#world;
    const [id, otherId] = [primary, standby].map(each => each.id.toString(16));
    const args = ['promote', `--confirm-primary=${id}`, `--cluster-id=${otherId}`, '--accept-loss'];
    await this.take(service, { args });
  }

  /** The advice begins with a check of the destination. An option stays in the file. */
  async #reviewDestination({ options }: Service, { text }: Advice): Promise<void> {
    const { dice, standby } = this.#world;
    if (!dice.chance(0.3)) return;
    const [endpoint] = options['dest-endpoints'] as string[];
    if (endpoint?.includes(`//${standby.name}`)) options['on-nonempty'] = 'prune';
    else if (!text.includes('It has been promoted')) await this.#swapEndpoints();
  }

  /** The advice is to check that the options are not swapped. Returns true if they were. */
  async #reviewOrder({ text }: Advice): Promise<boolean> {
    const namesPrimary = text.includes(
      `the destination, cluster ${this.#world.primary.id.toString(16)},`,
    );
    if (!(namesPrimary && text.includes('are not swapped'))) return false;
    await this.#swapEndpoints();
    return true;
  }

  /**
   * Follows the advice to remove a learner, if it is one of this cluster. The instances stay
   * stopped for the commands that the same line lists next. Returns false without such advice.
   */
  async #removeLearner(
    service: Service,
    text: string,
    cluster = this.#world.standby,
  ): Promise<boolean> {
    const world = this.#world;
    const [, hex, rest = ''] = /`etcdctl [^`]*member remove ([0-9a-f]+)[^`]*`(.*)/.exec(text) ?? [];
    const { learners } = world.stateOf(cluster).membership;
    const learner = learners.find(id => id.toString(16) === hex);
    if (learner === undefined) return false;
    const follow = async (): Promise<void> => {
      world.note('learner removed by hand');
      await this.#clients.clientOf(cluster).removeMember(learner);
      for (const step of stepsIn(rest)) await this.take(service, step, 0);
    };
    await world.services.reduce((work, each) => () => each.whileStopped(work), follow)();
    return true;
  }

  /** An instance removes its own former learner, unless a swap has changed where it looks for it. */
  async #freeSlot(service: Service, { text }: Advice): Promise<boolean> {
    const { counts, primary } = this.#world;
    return counts.has('endpoints swapped') && (await this.#removeLearner(service, text, primary));
  }

  async #swapEndpoints(): Promise<void> {
    this.#world.note('endpoints swapped');
    const { services, gateways } = this.#world;
    // A gateway's directory records the pair with the former order.
    for (const gateway of gateways) await gateway.whileStopped(async () => gateway.replaceDisk());
    for (const service of [...services, ...gateways]) {
      const { options } = service;
      const { 'source-endpoints': source, 'dest-endpoints': dest } = options;
      Object.assign(options, { 'source-endpoints': dest, 'dest-endpoints': source });
      swapLogins(options);
      await service.restart();
    }
  }

  async #lookUp(
    service: Service,
    code: string | undefined,
    failed?: Step,
  ): Promise<Step | undefined> {
    return code === undefined
      ? code
      : this.#choose(stepsIn((await service.run(['explain', code])).stdout), failed);
  }

  async #ask(service: Service): Promise<Advice> {
    const advice = await this.#readStatus(service);
    const hasActed = await resolveHeldChanges(this.#world, this.#administrator, service, advice);
    return hasActed ? await this.#readStatus(service) : advice;
  }

  async #readStatus(service: Service): Promise<Advice> {
    const advice = adviceIn(await service.run(['status', '--json']), service.lastExit);
    this.#world.log(service, `status: ${advice.text}`);
    this.#noteUndos(service, advice.status?.saves?.map(({ undo }) => ({ args: undo.args })) ?? []);
    return advice;
  }

  #noteUndos(service: Service, steps: readonly Step[]): void {
    for (const step of steps) {
      const folder = savedFolderOf(step);
      if (folder !== undefined && service.disk.entries.has(folder))
        this.#printedUndos.set(`${service.name}${folder}`, [service, step]);
    }
  }

  /** Stops the clients, and waits for equal data. Returns false if the verdict has changed instead. */
  async #confirmVerdict(): Promise<boolean> {
    const [world, judge] = [this.#world, this.#judge];
    const hasWritten = await this.#clients.write();
    await this.#clients.drain();
    let problem: string | undefined;
    try {
      for (const deadlineMs = world.now + DETECTION_MS; world.now < deadlineMs;) {
        await world.until(() => judge.findDifference() === undefined, POLL_MS);
        problem = judge.findDifference() ?? (await this.#checkNeighbors());
        if (problem === undefined) return hasWritten;
        await world.sleep(POLL_MS);
        for (const service of world.services) if (!isGood(await this.#ask(service))) return false;
      }
    } finally {
      this.#clients.isFenced = false;
    }
    throw new Error(`the verdict is good, but ${problem}`);
  }

  /** Returns what is wrong at a gateway or the copier. */
  async #checkNeighbors(): Promise<string | undefined> {
    const world = this.#world;
    for (const gateway of world.gateways) {
      const names = clustersBehind(world, gateway).join();
      if (names === world.primary.name) continue;
      const advice = await this.#ask(gateway);
      if (advice.text.includes('holds its clients')) this.#judge.held(gateway);
      const step = names === '' ? this.#choose(advice.steps) : undefined;
      if (step !== undefined) await this.take(this.service, step);
      return `${gateway.name} leads to [${names}]: ${advice.text}`;
    }
    const key = await this.#copier?.findHiddenDifference();
    // The operator may have put a copier's lost write back, which makes it a client's.
    return key && !this.#putBackText.includes(key) ? `the copier's ${key} differs` : undefined;
  }

  /** Prefers a step that has not been tried yet. */
  #choose(steps: readonly Step[], failed?: Step): Step | undefined {
    const flagsOf = (step?: Step): string =>
      (step?.args ?? []).filter(arg => !/^--(config|data-dir)=/.test(arg)).join(' ');
    const triesOf = (step: Step): number => this.#tries.get(flagsOf(step)) ?? 0;
    const useful = steps.filter(
      step => flagsOf(step) !== flagsOf(failed) && this.#isSensible(step),
    );
    if (useful.length === 0) return undefined;
    const fewest = Math.min(...useful.map(triesOf));
    const step = this.#world.dice.pick(useful.filter(each => triesOf(each) === fewest));
    this.#tries.set(flagsOf(step), fewest + 1);
    return step;
  }

  /** Leaves out the commands that only read, and those whose stated condition does not hold. */
  #isSensible({ args: [command = '', ...flags] }: Step): boolean {
    const primaryId = this.#world.primary.id.toString(16);
    const given = (name: string): string | undefined =>
      flags.find(flag => flag.startsWith(`--${name}=`))?.slice(name.length + 3);
    if (flags.includes('--dry-run')) return false;
    if (given(command === 'resync' ? 'cluster-id' : 'overwrite') === primaryId) return false;
    if (given('confirm-primary') !== undefined) return given('confirm-primary') === primaryId;
    if (this.#followsPrimary && flags.includes('--accept-loss')) return false;
    if (flags.includes('--undo')) return given('cluster-id') !== primaryId;
    if (command === 'promote') return flags.includes('--accept-loss');
    if (command === 'undo') return given('saved') !== undefined;
    if (command === 'rehearse') return flags.some(flag => AFTER_REHEARSAL.test(flag));
    return ['adopt', 'check', 'failback', 'release', 'reset', 'resync', 'switchover'].includes(
      command,
    );
  }

  async #carryOut(service: Service, step: Step): Promise<Outcome> {
    const [command = '', ...flags] = step.args;
    if (command === 'promote' || command === 'switchover') this.#judge.rolesMayChange();
    if (flags.includes('--accept-incomplete')) this.#judge.acceptTestWrites();
    if (flags.includes('--confirm-cleanup')) this.#judge.confirmCleanup();
    if (this.isCalm && step.args.join() === FAILOVER.args.join() && !step.whileStopped)
      return await holdToAnswer(this.#world, service, () => this.#failOver(service, step));
    if (command === 'promote' && !flags.some(flag => /^--(confirm-|undo)/.test(flag)))
      return await this.#failOver(service, step);
    if (command === 'switchover') return await this.#switchOver(service, step);
    if (command === 'undo') return await this.#putBack(service, step);
    return await this.#run(service, step, command === 'check' ? ['--repair'] : []);
  }

  async #run(service: Service, step: Step, added: readonly string[] = []): Promise<Outcome> {
    const world = this.#world;
    const standbyId = world.standby.id.toString(16);
    const confirmed = step.args.some(arg => CONFIRMED.includes(arg)) ? ['--yes'] : [];
    const args = [...new Set([...step.args, ...added, ...confirmed])].map(arg =>
      arg.replace(/(=CLUSTER_ID|(?<=^--overwrite))$/, `=${standbyId}`),
    );
    const run = async (): Promise<Outcome> => {
      for (const other of step.atEveryInstance ? world.services : [])
        if (other !== service) await other.run(args);
      return await service.run(args);
    };
    world.log(service, `$ etcd-syncer ${args.join(' ')}`);
    world.emit(`${args[0]} begins`, service);
    const isOffline = step.whileStopped || args[0] === 'adopt' || args.includes('--standby-only');
    const stopped = isOffline ? world.services : [];
    const outcome = await stopped.reduce((work, each) => () => each.whileStopped(work), run)();
    const { exitCode, code, stdout, stderr } = outcome;
    this.#followsPrimary ||= args[0] === 'resync' && exitCode === 0;
    if (args[0] === 'rehearse' && !args.some(arg => AFTER_REHEARSAL.test(arg)) && exitCode === 0)
      this.#judge.rehearsalBegan();
    this.#noteUndos(service, stepsIn(stdout));
    const output = args.includes('--json') ? stderr : `${stdout}${stderr}`;
    world.note(`${args[0]}: ${code ?? exitCode ?? 'killed'}`, service, `\n${output}`);
    this.#judge.verify();
    return outcome;
  }

  async #failOver(service: Service, step: Step): Promise<Outcome> {
    const world = this.#world;
    const startMs = world.now;
    this.#firstFailoverMs ??= startMs;
    const firstStartMs = this.#firstFailoverMs;
    this.#clients.isFenced ||= this.#clients.canBeStopped || !step.args.includes('--accept-loss');
    const outcome = await this.#run(service, step, ['--json']);
    // The last resort has refused, and changed nothing.
    const isRefused =
      (outcome.exitCode === EXIT_REFUSED || outcome.code === 'CONFIG_INVALID') &&
      step.args.includes('--standby-only');
    this.#failedPromotions = outcome.exitCode === 0 || isRefused ? 0 : this.#failedPromotions + 1;
    if (this.#failedPromotions > MAX_PROMOTIONS) {
      this.#failedPromotions = 0;
      this.#judge.abandonedPromotion();
    }
    this.#clients.isFenced = this.#failedPromotions > 0;
    this.#hasGivenUp = outcome.exitCode !== 0;
    if (outcome.exitCode !== 0) return outcome;
    const report = JSON.parse(outcome.stdout);
    if (report.destination.includes(`//${world.standby.name}`)) {
      this.#judge.acceptNamedTestWrites(outcome.stdout);
      this.#judge.failedOver(report, startMs, firstStartMs);
      this.#moveClients();
    }
    // The clients here remember no revisions and take no locks, so none has to be stopped first.
    const closed = report.warnings.find(({ kind }: PromotionIssue) => kind === 'record-closed');
    const [confirmation] = stepsIn(closed?.text ?? '');
    if (confirmation && this.#isSensible(confirmation)) await this.take(service, confirmation, 0);
    return outcome;
  }

  async #switchOver(service: Service, step: Step): Promise<Outcome> {
    await this.#clients.drain();
    const startMs = this.#world.now;
    const outcome = await this.#run(service, step);
    this.#hasLostSwitchover = outcome.exitCode === undefined;
    // An outdated directory may finish an earlier switchover instead.
    const { id, name } = this.#world.primary;
    const isUnchanged = new RegExp(`: cluster (${id.toString(16)}|${name}\\d)\\b.* is the primary`);
    if (outcome.exitCode === 0 && !isUnchanged.test(outcome.stdout)) {
      this.#judge.switchedOver(startMs, step.args.includes('--force'));
      this.#moveClients();
    }
    this.#clients.isFenced = false;
    return outcome;
  }

  #moveClients(): void {
    const world = this.#world;
    this.#hasLostSwitchover = false;
    this.#firstFailoverMs = undefined;
    world.healCorruptMembers();
    this.#judge.moved();
    world.primary = world.standby;
    world.note('clients moved', world.console, `to ${world.primary.name}`);
  }

  /** Applies a save, and moves its folder to an archive, which ends the warning about it. */
  async #putBack(service: Service, step: Step): Promise<Outcome> {
    const clients = this.#clients;
    const { isFenced: wasFenced, canBeStopped } = clients;
    if (canBeStopped) await clients.drain();
    const outcome = await this.#judge.puttingBack(() => this.#run(service, step, ['--apply']));
    if (canBeStopped) clients.isFenced = wasFenced;
    this.#putBackText += outcome.stdout;
    const folder = savedFolderOf(step) ?? '';
    this.#printedUndos.delete(`${service.name}${folder}`);
    const { disk } = service;
    // A save that may have a test's writes is only listed.
    const isListed = outcome.code === 'CONFIG_INVALID' && this.#world.counts.has('rehearse: 0');
    if (outcome.exitCode !== 0 && outcome.code !== 'HISTORY_NOT_RESTORED' && !isListed)
      return outcome;
    for (const path of disk.below(folder)) {
      const file = disk.entries.get(path) ?? 'directory';
      this.#world.console.disk.entries.set(`/${service.name}${path}`, file);
    }
    disk.remove(folder);
    return outcome;
  }

  /** Removes each member whose hash differs from the others', and adds it again. */
  async replaceCorruptMembers(): Promise<void> {
    for (const member of this.#world.corrupt) await this.#replace(member);
  }

  async #replace(member: ModelMember): Promise<void> {
    const world = this.#world;
    const { cluster, id, name, peerUrl } = member;
    world.note('member replaced', member);
    this.#judge.destroy(undefined, () => cluster.retire(member));
    world.corrupt.delete(member);
    world.beingReplaced.add(member);
    const listed = () => [...world.stateOf(cluster).membership.members.values()];
    const added = () => listed().find(each => each.id !== id && each.peerUrls[0] === peerUrl);
    for (let tries = 0; tries < 30 && added() === undefined; tries += 1) {
      const client = this.#clients.clientOf(cluster);
      if (listed().some(each => each.id === id)) await client.removeMember(id);
      else await client.addMember(peerUrl);
      await world.sleep(1_000);
    }
    const { id: newId } = added() ?? {};
    if (newId === undefined) throw new Error(`${name} could not be replaced`);
    cluster.join(newId, name);
    world.beingReplaced.delete(member);
  }
}

function savedFolderOf({ args }: Step): string | undefined {
  return args.find(arg => arg.startsWith('--saved='))?.slice('--saved='.length);
}

function isGood({ status }: Advice): boolean {
  return status?.verdict?.state === 'good' && ['replicating', 'passive'].includes(status.phase);
}
