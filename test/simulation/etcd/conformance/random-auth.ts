import type { Fields } from '../../../oracle/client.ts';
import { Dice } from '../../../oracle/dice.ts';
import {
  authOperation,
  firstAuthOperations,
  PASSWORDS,
  USERS,
} from '../../../oracle/generate-auth.ts';
import { KvGenerator } from '../../../oracle/generate-kv.ts';
import { resolve } from '../../../oracle/operations.ts';
import { lease, leaseIds } from './random-requests.ts';
import { type Session, Watch } from './session.ts';

/** Go's sort keeps equal keys in order only up to this many. */
const MAX_PERMISSIONS = 12;
const MAINTENANCE = ['Status', 'Hash', 'HashKV', 'Snapshot'];

/** For a response of which only the success can be compared. */
const served = (): string => 'served';

/** Sends seeded requests that change users and roles, or depend on them, with current and former tokens. */
export class RandomAuth {
  readonly #session: Session;
  readonly #dice: Dice;
  readonly #kv: KvGenerator;
  /** The token of each user's last login. */
  readonly #tokens = new Map<string, string>();

  constructor(session: Session, seed: number) {
    this.#session = session;
    this.#dice = new Dice(seed);
    this.#kv = new KvGenerator(this.#dice, '3.6');
  }

  async run(count: number): Promise<void> {
    const [session, dice, kv] = [this.#session, this.#dice, this.#kv];
    const timeToLive = (): Fields => ({ ID: kv.lease(), keys: dice.chance(0.7) });
    const steps: readonly (readonly [weight: number, step: () => Promise<unknown>])[] = [
      [25, () => this.#administer()],
      [10, () => this.#logIn(dice.pick(USERS))],
      [12, () => this.#call('KV/Put', kv.put())],
      [4, () => this.#call('KV/DeleteRange', kv.deleteRange())],
      [12, () => this.#call('KV/Txn', kv.txn())],
      [10, () => this.#call('KV/Range', kv.range())],
      [1, () => this.#call('KV/Compact', { revision: '1000000' })],
      [4, () => this.#call('Lease/LeaseGrant', { ID: kv.lease(), TTL: '600' })],
      [2, () => this.#call('Lease/LeaseRevoke', { ID: kv.lease() })],
      [2, () => this.#call('Lease/LeaseKeepAlive', { ID: kv.lease() })],
      [2, () => session.call('Lease/LeaseTimeToLive', timeToLive(), lease)],
      [2, () => session.call('Lease/LeaseLeases', {}, leaseIds)],
      [2, () => new Watch(session, kv.boundedRange()).created()],
      [2, () => this.#call('Auth/AuthStatus', {})],
      [2, () => this.#call('Auth/UserGet', { name: dice.pick(USERS) })],
      [2, () => this.#call('Auth/RoleGet', { role: dice.pick(['root', 'r1', 'r2']) })],
      [2, () => this.#call('Maintenance/Alarm', { action: dice.pick([0, 2]), alarm: 1 })],
      [1, () => this.#call('Cluster/MemberRemove', { ID: '7' })],
      [1, () => session.call('Cluster/MemberList', {}, served)],
      [4, () => session.call(`Maintenance/${dice.pick(MAINTENANCE)}`, {}, served)],
    ];
    for (const [, method, request] of firstAuthOperations()) await session.call(method, request);
    for (let i = 0; i < count; i += 1) {
      session.token = dice.chance(0.1) ? undefined : this.#tokens.get(dice.pick(USERS));
      await dice.weighted(steps)();
    }
  }

  /** Mostly as root, so that the changes take effect. */
  async #administer(): Promise<void> {
    const [, method, request] = authOperation(this.#dice);
    if (this.#dice.chance(0.85)) await this.#logIn('root');
    if (method === 'Auth/RoleGrantPermission') {
      const { perm = [] } = await this.#session.call('Auth/RoleGet', { role: request.name });
      if ((perm as Fields[]).length === MAX_PERMISSIONS) return;
    }
    await this.#session.call(method, request);
  }

  async #logIn(user: string): Promise<void> {
    for (const password of this.#dice.shuffled(PASSWORDS)) {
      await this.#session.logIn(user, password);
      if (this.#session.token === undefined) continue;
      this.#tokens.set(user, this.#session.token);
      return;
    }
  }

  #call(method: string, request: Fields): Promise<Fields> {
    const known = { revision: this.#session.revision, compacted: 0, written: new Map(), puts: [] };
    return this.#session.call(method, resolve(request, known) as Fields);
  }
}
