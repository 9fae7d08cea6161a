import { hasReceived, isInCluster, isKept, isSaved } from '../copies.ts';
import { type Receipt, shown } from '../ledger.ts';
import type { World } from '../world.ts';

/** With these, the operator decides which data to keep. */
const DECISIONS = ['adopt', 'bootstrap', 'check', 'failback', 'promote', 'reset', 'resync'];

interface Newer {
  readonly value: string;
  /** `log` if a rehearsal was holding it back. */
  readonly place: 'standby' | 'log';
  isDecided: boolean;
}

/**
 * Writes that the primary has lost and the standby has are not overwritten unnoticed. Before the
 * verdict is good again, the operator has either decided to follow the primary, or been sent to the
 * save. In neither case may that save expire.
 */
export class NewerData {
  readonly #world: World;
  readonly #newer = new Map<string, Newer>();
  #isRehearsing = false;
  /** True if a replica's rehearsal has lost a data directory. Its end saves the standby, but cannot compare it. */
  #hasLostLog = false;

  constructor(world: World) {
    this.#world = world;
    world.listeners.add(event => {
      if (event === 'directory lost' || event === 'directory outdated')
        this.#hasLostLog ||= this.#isRehearsing && world.setup.mode === 'replica';
    });
  }

  sent(key: string): void {
    this.#newer.delete(key);
  }

  rehearsalBegan(): void {
    this.#isRehearsing = true;
  }

  commanded([command = '']: readonly string[]): void {
    const isDecision = DECISIONS.includes(command);
    if (isDecision || command === 'rehearse') this.#isRehearsing = false;
    for (const each of this.#newer.values()) each.isDecided ||= isDecision;
    // Its purpose is to discard the log.
    if (command === 'reset') this.#forgetLogs();
  }

  /**
   * Call this after an accident has replaced the primary's data.
   *
   * @param latest the last write of each key that no other has repeated
   */
  primaryLostData(latest: ReadonlyMap<string, Receipt>): void {
    const world = this.#world;
    const { store } = world.stateOf(world.standby);
    const received = [...latest.values()].filter(({ value }) => this.#isHeldBack(value));
    // A learner finds out that an entry is committed when it receives a later one.
    const committedMs = Math.max(...received.map(({ sentMs }) => sentMs));
    for (const [key, receipt] of latest) {
      const { value, acknowledgedMs } = receipt;
      if (value === undefined) continue;
      if (store.get(key)?.value === value && !this.#isRehearsing)
        this.#newer.set(key, { value, place: 'standby', isDecided: this.#hasLostLog });
      else if (received.includes(receipt) && acknowledgedMs < committedMs)
        this.#newer.set(key, { value, place: 'log', isDecided: false });
    }
  }

  /** Call this when the clients move, and after an accident at the standby or a data directory. */
  forget(): void {
    this.#newer.clear();
    this.#isRehearsing = false;
  }

  /** Call this when the verdict is good, and the clusters have the same data. */
  verify(): void {
    const world = this.#world;
    for (const [key, { value, place, isDecided }] of this.#newer) {
      const isAccountedFor =
        isInCluster(world, key, value) ||
        isSaved(
          world,
          value,
          (disk, folder) => isKept(disk, folder) && (isDecided || disk === world.console.disk),
        );
      if (isAccountedFor) continue;
      const what = `${shown(key)}, which only ${place === 'log' ? "a rehearsal's backlog" : 'the standby'} had,`;
      const how = isDecided ? 'without a lasting save' : 'without a decision or a warning';
      throw new Error(`${what} was overwritten ${how}`);
    }
    this.#newer.clear();
    this.#hasLostLog = false;
  }

  /** Any instance may be the one that ends the rehearsal. */
  #isHeldBack(value: string | undefined): boolean {
    if (!this.#isRehearsing || value === undefined) return false;
    return this.#world.services.every(service => hasReceived(service, value));
  }

  #forgetLogs(): void {
    for (const [key, { place }] of this.#newer) if (place === 'log') this.#newer.delete(key);
  }
}
