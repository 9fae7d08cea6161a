import { Program } from '../../kit/program.ts';
import { ReplicaPair, type ReplicaPairOptions } from '../../kit/replica-pair.ts';
import { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';

const LISTEN_FLAGS = ['--standby-listen-peer-urls=', '--switchover-listen-peer-urls='];

/** A `ReplicaPair` with two instances under --ha, which divide the virtual members between them. */
export class HaInstances {
  readonly pair: ReplicaPair;
  readonly instances: readonly [Syncer, Syncer];

  private constructor(pair: ReplicaPair, second: Syncer) {
    this.pair = pair;
    this.instances = [pair.syncer, second];
  }

  /** Starts both clusters, but no instance. */
  static async create(
    options: ReplicaPairOptions,
    secondOptions = options.syncerOptions,
  ): Promise<HaInstances> {
    const syncerArgs = ['--ha', '--forward-writes', ...(options.syncerArgs ?? [])];
    const pair = await ReplicaPair.start({ ...options, syncerArgs });
    return new HaInstances(pair, await Syncer.create(pair.pairArgs, secondOptions));
  }

  start(instance: Syncer, extraArgs: readonly string[] = []): void {
    const position = this.instances.indexOf(instance);
    const own = LISTEN_FLAGS.map(flag => {
      const all = this.pair.pairArgs.find(arg => arg.startsWith(flag))?.slice(flag.length) ?? '';
      const urls = all.split(',').filter((_, i) => i % 2 === position);
      return `${flag}${urls.join()}`;
    });
    instance.start([...own, `--instance-name=i${position}`, ...extraArgs]);
  }

  /** Starts the instances that are not running. Waits until one is active and the other follows. */
  async settle(): Promise<{ active: Syncer; passive: Syncer }> {
    for (const instance of this.instances) if (!instance.isRunning) this.start(instance);
    const [first, second] = this.instances;
    let roles = { active: first, passive: second };
    await until(async () => {
      const [one, other] = [await first.status(), await second.status()];
      const isFirst = one.ha?.role === 'writer';
      const [active, passive] = isFirst ? [one, other] : [other, one];
      roles = isFirst ? { active: first, passive: second } : { active: second, passive: first };
      const isSettled = active.phase === 'replicating' && active.ha?.passive_instances === 1;
      if (isSettled && passive.ha?.passive?.warm === true) return true;
      throw new Error(`the instances have not settled:\n${this.logs}`);
    }, 'an active and a warm passive instance');
    return roles;
  }

  /** Runs a command against an instance. */
  async run(instance: Syncer, args: readonly string[]) {
    await using command = new Program([...args, ...this.operatorArgs(instance)]);
    return { code: await command.exited(), output: command.stdout + command.stderr };
  }

  /** The flags with which a command calls this instance. */
  operatorArgs(instance: Syncer): readonly string[] {
    const others = this.pair.operatorArgs.filter(arg => !arg.startsWith('--http-url='));
    return [...others, `--http-url=${instance.httpAddress}`];
  }

  /** How many snapshots the instances have sent to the standby's members. */
  get snapshotsSent(): number {
    const count = ({ output }: Syncer): number =>
      output.split('sending snapshot to standby member').length - 1;
    return count(this.instances[0]) + count(this.instances[1]);
  }

  get logs(): string {
    return this.instances.map(({ output }) => output.slice(-4_000)).join('\n-----\n');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.instances[1][Symbol.asyncDispose]();
    await this.pair[Symbol.asyncDispose]();
  }
}
