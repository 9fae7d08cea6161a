import { setTimeout as sleep } from 'node:timers/promises';
import { Ledger } from './ledger.ts';
import type { Conditions } from './life.ts';
import type { Member } from './member.ts';
import type { Site } from './site.ts';

/** It outlasts a life, so the loss of its keys is a fault. */
export const LEASE = { ID: '7', TTL: 86_400 } as const;
const WRITE_MS = 100;
const HEALTH_CHECK_MS = 500;

/** The clients and health checks at both sites. They use each member in turn. */
export class Clients {
  readonly ledger = new Ledger();
  readonly #conditions: Conditions;
  readonly #sites: readonly Site[];
  readonly #mayWriteAt: (site: Site) => boolean;
  #loops: Promise<void>[] = [];
  #isRunning = false;

  constructor(conditions: Conditions, sites: readonly Site[], mayWriteAt: (site: Site) => boolean) {
    this.#conditions = conditions;
    this.#sites = sites;
    this.#mayWriteAt = mayWriteAt;
  }

  /** Returns the key once the write has been acknowledged. */
  async write(member: Member, lease?: string): Promise<string> {
    return await this.ledger.record(key => member.put(key, member.name, lease));
  }

  start(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    const { busy, healthChecks } = this.#conditions;
    for (const site of this.#sites) {
      if (busy) this.#loops.push(this.#repeat(WRITE_MS, turn => this.#work(site, turn)));
      if (healthChecks)
        this.#loops.push(this.#repeat(HEALTH_CHECK_MS, turn => checkHealth(site.at(turn))));
    }
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#loops.splice(0));
  }

  async #work(site: Site, turn: number): Promise<void> {
    if (!this.#mayWriteAt(site)) return;
    const member = site.at(turn);
    const key = `/scratch/${turn % 7}`;
    if (turn % 10 === 0) await member.put(key, String(turn));
    else if (turn % 10 === 5) await member.delete(key);
    else await this.write(member, turn % 10 === 1 ? LEASE.ID : undefined);
  }

  async #repeat(pauseMs: number, request: (turn: number) => Promise<void>): Promise<void> {
    for (let turn = 0; this.#isRunning; turn += 1) {
      // Requests fail during faults. The ledger knows which writes were acknowledged.
      await Promise.allSettled([request(turn), sleep(pauseMs)]);
    }
  }
}

/** The requests of `etcdctl endpoint health`. The second one adds an entry to the raft log. */
async function checkHealth(member: Member): Promise<void> {
  await member.revision();
  await member.call('Maintenance/Alarm', { action: 'Get' });
}
