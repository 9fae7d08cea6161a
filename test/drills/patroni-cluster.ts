import { PromotePair } from '../kit/promote-pair.ts';
import { runCommand } from '../kit/run-command.ts';
import { until } from '../kit/until.ts';
import type { DrillOptions } from './findings.ts';
import { PatroniMember, SCOPE } from './patroni-member.ts';
import type { PatroniPrograms } from './patroni-programs.ts';
import { RowWriter } from './row-writer.ts';
import type { Standby } from './standbys.ts';
import { SwitchedAddress } from './switched-address.ts';

const START_MS = 180_000;
/** Timeout of one SQL statement. */
const INSERT_MS = 4_000;

/**
 * Two PostgreSQL servers under Patroni, and a client that writes to them. Patroni reaches the
 * source through one switchable address.
 */
export class PatroniCluster {
  readonly members: readonly PatroniMember[];
  readonly address: SwitchedAddress;
  readonly writer: RowWriter;
  readonly #programs: PatroniPrograms;
  readonly #setup: PromotePair;

  private constructor(
    programs: PatroniPrograms,
    setup: PromotePair,
    address: SwitchedAddress,
    members: readonly PatroniMember[],
  ) {
    this.#programs = programs;
    this.#setup = setup;
    this.address = address;
    this.members = members;
    this.writer = new RowWriter(row => this.#sql(`insert into rows values (${row})`));
  }

  static async start(
    programs: PatroniPrograms,
    options: DrillOptions,
    standby: Standby,
    failsafe: boolean,
  ): Promise<PatroniCluster> {
    const setup = await PromotePair.start(options);
    const started: AsyncDisposable[] = [setup];
    try {
      const { source, syncer } = setup.pair;
      const address = await SwitchedAddress.to(source.endpoints[0] ?? '');
      started.push(address);
      const members: PatroniMember[] = [];
      for (const name of ['first', 'second']) {
        const member = await PatroniMember.create(programs, name);
        started.push(member);
        members.push(member);
        member.configure(address.url);
        member.start();
        await until(() => member.is(name === 'first' ? 'primary' : 'replica'), name, START_MS);
      }
      await standby.prepare(setup.pair, options.destination);
      syncer.start();
      await syncer.until(({ phase }) => phase === 'replicating', START_MS);
      const cluster = new PatroniCluster(programs, setup, address, members);
      started.push(cluster.writer);
      if (failsafe) await cluster.#enableFailsafe();
      await cluster.#sql('create table rows (number int primary key)');
      await until(() => cluster.writer.rows.length > 0, 'the first row');
      return cluster;
    } catch (error) {
      for (const part of started.reverse()) await part[Symbol.asyncDispose]();
      throw error;
    }
  }

  /**
   * Enables failsafe mode, and waits for the leader to record the members it must reach, which it
   * does in its next loop.
   */
  async #enableFailsafe(): Promise<void> {
    await this.control(['edit-config', '--force', '-s', 'failsafe_mode=true']);
    const { source } = this.#setup.pair;
    await until(
      async () => (await source.etcdctl(['get', `/service/${SCOPE}/failsafe`])) !== '',
      'the failsafe member list',
    );
  }

  get destinationUrl(): string {
    return this.#setup.pair.destination.endpoints[0] ?? '';
  }

  async killSource(): Promise<void> {
    await Promise.all(this.#setup.pair.source.members.map(member => member.stop('SIGKILL')));
  }

  /** Resolves when clients can switch to the destination. */
  async promote(args: readonly string[]): Promise<void> {
    const { code, status } = await this.#setup.promote(['--leases-in-background', ...args]);
    if (code !== 0) throw new Error(`promote exited with ${code}: ${JSON.stringify(status)}`);
  }

  /** Runs patronictl as an operator would on a member's host. */
  async control(args: readonly string[]): Promise<string> {
    const config = this.members[0]?.config ?? '';
    return await this.#programs.run(this.#programs.patroni('patronictl'), ['-c', config, ...args]);
  }

  /** Whether `patronictl list` shows a leader. */
  async listsLeader(): Promise<boolean> {
    const listed = await this.control(['list', '--format=json']);
    return (JSON.parse(listed) as { Role: string }[]).some(({ Role }) => Role === 'Leader');
  }

  async leader(): Promise<PatroniMember> {
    let leader: PatroniMember | undefined;
    await until(async () => {
      for (const member of this.members) if (await member.is('primary')) leader = member;
      return leader !== undefined;
    }, 'a leader');
    if (leader === undefined) throw new Error('there is no leader');
    return leader;
  }

  /** The granted TTL of the leader key's lease, in seconds. */
  async leaderLeaseTtl(): Promise<number> {
    const { destination } = this.#setup.pair;
    const key = await destination.etcdctl(['get', `/service/${SCOPE}/leader`, '--write-out=json']);
    // Lease IDs have 63 bits, which JSON.parse would round.
    const id = /"lease":(\d+)/.exec(key)?.[1];
    if (id === undefined) throw new Error(`the leader's key has no lease: ${key}`);
    const args = ['lease', 'timetolive', BigInt(id).toString(16)];
    return Number(/granted with TTL\((\d+)s\)/.exec(await destination.etcdctl(args))?.[1]);
  }

  async missingRows(): Promise<number> {
    const acknowledged = [...this.writer.rows];
    const stored = new Set((await this.#sql('select number from rows')).trim().split('\n'));
    return acknowledged.filter(row => !stored.has(String(row))).length;
  }

  /** Runs a statement on the member that accepts writes. */
  #sql(statement: string): Promise<string> {
    const hosts = this.members.map(() => '127.0.0.1').join(',');
    const ports = this.members.map(({ port }) => port).join(',');
    const target = `host=${hosts} port=${ports} user=postgres dbname=postgres target_session_attrs=read-write connect_timeout=2`;
    const psql = `${this.#programs.postgres}/psql`;
    return runCommand(psql, ['-qtAX', '-v', 'ON_ERROR_STOP=1', '-d', target, '-c', statement], {
      env: this.#programs.environment,
      timeoutMs: INSERT_MS,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.writer[Symbol.asyncDispose]();
    for (const member of this.members) await member[Symbol.asyncDispose]();
    await this.address[Symbol.asyncDispose]();
    await this.#setup[Symbol.asyncDispose]();
  }
}
