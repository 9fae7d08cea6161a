import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { HaPair, isActive, isWarm } from '../kit/ha-pair.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { CheckpointWatch } from './checkpoint-watch.ts';
import { type Drill, type Findings, spread } from './findings.ts';

const RATE = 1_000;
const TICK_MS = 10;
/**
 * Limits the puts in flight. Otherwise they pile up on a busy machine and starve the rest of the
 * drill.
 */
const MAX_IN_FLIGHT = 500;
const KEYS = 5_000;
const VALUE = 'x'.repeat(100);
/** Pause between a new active instance's first batch and the next fault. */
const CALM_MS = 500;
/** The lease TTL, the time for the destination to revoke it, and one second for everything else. */
const LIMIT_SECONDS = 6;

/** Kills, freezes and stops the active instance of an HA pair under steady load. */
export const takeover: Drill = {
  name: 'takeover',
  about: `two instances, with the active one killed, frozen and stopped under ${RATE} writes/s`,
  async run(options, findings) {
    await using pair = await HaPair.start({ ...options, sourceSize: 3 });
    await using watch = await CheckpointWatch.start(pair.destination.endpoints);
    const runner = new TakeoverRunner(pair, watch);
    await runner.start();
    const killed = await runner.repeat(options.kills, async writer => {
      await writer.kill('SIGKILL');
      return () => writer.start();
    });
    const frozen = await runner.repeat(options.freezes, async writer => {
      writer.signal('SIGSTOP');
      return () => writer.signal('SIGCONT');
    });
    const stopped = await runner.repeat(options.shutdowns, async writer => {
      await writer.kill('SIGTERM');
      return () => writer.start();
    });
    await runner.end();
    await watch.complete();
    timing(findings, 'SIGKILL', killed);
    timing(findings, 'SIGSTOP', frozen);
    timing(findings, 'SIGTERM, measured from exit', stopped);
    findings.none('differences after each takeover', runner.differences);
    findings.none(
      'checkpoints that were missed or written by a superseded instance',
      watch.faults(),
    );
    findings.none("learners at the source other than the active instance's", runner.learners);
    findings.none('takeovers that were cold or needed a snapshot', runner.cold);
    findings.figure('takeovers without an injected fault', runner.spontaneous);
    const slowSyncs = pair.destination.members[0]
      ?.log()
      .match(/(?<=slow fdatasync","took":")[^"]+/g);
    findings.figure("the destination's fsyncs of over a second", slowSyncs?.join(', ') ?? 'none');
    findings.figure('writes succeeded, failed', `${runner.load.done}, ${runner.load.failed}`);
    findings.figure('writes per second', runner.load.rate.toFixed(0));
    findings.figure('checkpoints observed', watch.seen.length);
  },
};

function timing(findings: Findings, what: string, seconds: readonly number[]): void {
  const sorted = seconds.toSorted((a, b) => a - b);
  const p99 = sorted[Math.ceil(sorted.length * 0.99) - 1] ?? Number.NaN;
  const max = sorted.at(-1) ?? Number.NaN;
  findings.check(
    `${seconds.length} x ${what}: seconds until the new active instance confirms a batch`,
    max < LIMIT_SECONDS,
    `${spread(seconds, 2)}, p99 ${p99.toFixed(2)}`,
  );
}

class TakeoverRunner {
  readonly load: SteadyWrites;
  readonly differences: string[] = [];
  readonly learners: string[] = [];
  readonly cold: string[] = [];
  readonly #pair: HaPair;
  readonly #watch: CheckpointWatch;
  #activeIndex = 0;
  spontaneous = 0;

  constructor(pair: HaPair, watch: CheckpointWatch) {
    this.#pair = pair;
    this.#watch = watch;
    this.load = new SteadyWrites(pair.source.endpoints);
  }

  async start(): Promise<void> {
    await this.#pair.startActive(0);
    const standby = this.#pair.at(1);
    standby.start();
    await standby.until(isWarm);
    this.load.resume();
  }

  async end(): Promise<void> {
    await this.load.pause();
    this.load.close();
  }

  /**
   * Returns the duration of each takeover, in seconds.
   * @param inject disrupts the active instance, and returns a function that restores it
   */
  async repeat(times: number, inject: (writer: Syncer) => Promise<() => void>): Promise<number[]> {
    const seconds: number[] = [];
    for (let i = 0; i < times; i += 1) {
      await sleep(CALM_MS);
      seconds.push(await this.#takeover(inject));
    }
    return seconds;
  }

  async #takeover(inject: (writer: Syncer) => Promise<() => void>): Promise<number> {
    await this.#settle();
    const old = this.#pair.at(this.#activeIndex);
    const next = this.#pair.at(1 - this.#activeIndex);
    const logged = next.output.length;
    const restore = await inject(old);
    // Checkpoints seen up to this point may still be the old instance's.
    const hitMs = performance.now();
    const before = this.#watch.seen.at(-1);
    const first = await this.#firstBatch(before?.writer).catch((cause: unknown) => {
      throw new Error(
        `no takeover happened; the passive instance logged:\n${next.output.slice(logged)}`,
        {
          cause,
        },
      );
    });
    await next.until(isActive, 60_000);
    restore();
    this.#activeIndex = 1 - this.#activeIndex;
    await this.#settle();
    await this.#verify(next, logged);
    return (first - hitMs) / 1_000;
  }

  /**
   * Waits for an active instance and a warm passive one. If the machine or its disk stalls, the
   * lease expires, and they may have swapped roles.
   */
  async #settle(): Promise<void> {
    let active = this.#activeIndex;
    const isSettled = async (): Promise<boolean> => {
      const statuses = await Promise.all(this.#pair.syncers.map(syncer => syncer.status()));
      active = statuses.findIndex(isActive);
      return active >= 0 && statuses.some(each => isWarm(each) && each.ha?.role === 'passive');
    };
    await until(isSettled, 'an active and a warm passive instance', 60_000);
    if (active === this.#activeIndex) return;
    const deposed = this.#pair.at(this.#activeIndex);
    console.error(`a takeover without an injected fault, after:\n${deposed.output.slice(-2_000)}`);
    this.spontaneous += 1;
    this.#activeIndex = active;
  }

  /**
   * Returns when the new active instance's first batch was seen. Its claim of the checkpoint does
   * not count, since it does not advance the index.
   */
  async #firstBatch(old: string | undefined): Promise<number> {
    let claimed: number | undefined;
    let at = this.#watch.seen.length;
    let found: number | undefined;
    await until(() => {
      for (; found === undefined && at < this.#watch.seen.length; at += 1) {
        const seen = this.#watch.seen[at];
        if (seen === undefined || seen.writer === old) continue;
        claimed ??= seen.index;
        if (seen.index > claimed) found = seen.atMs;
      }
      return found !== undefined;
    }, 'a batch from the new active instance');
    return found ?? Number.NaN;
  }

  async #verify(next: Syncer, logged: number): Promise<void> {
    await this.load.pause();
    this.differences.push(...(await this.#pair.settledDifferences()));
    const learners = await this.#pair.learners();
    if (learners.length !== 1 || learners[0]?.url !== this.#pair.at(this.#activeIndex).peerUrl) {
      this.learners.push(learners.map(({ id, url }) => `${id} ${url}`).join(' '));
    }
    const newOutput = next.output.slice(logged);
    if (!newOutput.includes('"warm":true') || newOutput.includes('loading a snapshot')) {
      this.cold.push(newOutput.slice(0, 300));
    }
    this.load.resume();
  }
}

/** Sends `RATE` puts per second in small bursts, regardless of their outcome. */
class SteadyWrites {
  readonly #client: Etcd3;
  readonly #inFlight = new Set<Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #sinceMs = 0;
  #ranMs = 0;
  #sent = 0;
  #dueMs = 0;
  done = 0;
  failed = 0;

  constructor(endpoints: readonly string[]) {
    this.#client = new Etcd3({
      hosts: [...endpoints],
      defaultCallOptions: () => ({ deadline: Date.now() + 5_000 }),
    });
  }

  get rate(): number {
    return (this.done / this.#ranMs) * 1_000;
  }

  resume(): void {
    this.#sinceMs = performance.now();
    this.#dueMs = this.#sinceMs;
    this.#timer = setInterval(() => this.#tick(), TICK_MS);
  }

  async pause(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#inFlight);
    this.#ranMs += performance.now() - this.#sinceMs;
  }

  close(): void {
    this.#client.close();
  }

  #tick(): void {
    const now = performance.now();
    for (; this.#dueMs < now; this.#dueMs += 1_000 / RATE) {
      if (this.#inFlight.size < MAX_IN_FLIGHT) this.#put();
    }
  }

  #put(): void {
    this.#sent += 1;
    const key = `/load/${this.#sent % KEYS}`;
    const put: Promise<void> = this.#client
      .put(key)
      .value(`${this.#sent} ${VALUE}`)
      .exec()
      .then(
        () => {
          this.done += 1;
        },
        () => {
          this.failed += 1;
        },
      )
      .finally(() => this.#inFlight.delete(put));
    this.#inFlight.add(put);
  }
}
