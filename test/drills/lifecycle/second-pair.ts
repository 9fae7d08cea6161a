import { ok } from 'node:assert/strict';
import { Instance } from './instance.ts';
import { ensure } from './procedures.ts';
import type { Site } from './site.ts';
import { certificateFlags } from './tls.ts';
import type { World } from './world.ts';

const KEY = '/orders/key';
const CHECKPOINT_ROOT = '__orders__';

/**
 * Replicates another prefix between the same clusters, with the watch source. It is never promoted,
 * so it keeps its direction after the first pair's failover.
 */
export class SecondPair {
  readonly instance: Instance;
  readonly #world: World;
  readonly #source: Site;
  readonly #destination: Site;
  #writes = 0;

  private constructor(world: World, instance: Instance) {
    this.instance = instance;
    this.#world = world;
    this.#source = world.primary;
    this.#destination = world.standby;
  }

  static async create(world: World): Promise<SecondPair> {
    const host = await world.network.addInstanceHost();
    const logins = world.conditions.auth ? ['SOURCE', 'DEST'] : [];
    return new SecondPair(world, await Instance.create('orders', host, logins));
  }

  /** Starts it if necessary, with the current addresses, and checks that a write arrives. */
  async check(): Promise<void> {
    const { instance } = this;
    const options = [
      '--source=watch',
      '--prefix=/orders/',
      `--checkpoint-prefix=${CHECKPOINT_ROOT}/`,
      '--auth=skip',
      '--on-nonempty=prune',
      `--source-endpoints=${this.#source.clientUrls}`,
      `--dest-endpoints=${this.#destination.clientUrls}`,
      ...certificateFlags(instance.host.identity, ['source', 'dest']),
    ];
    if (options.join() !== instance.options.join()) await instance.kill();
    instance.options = options;
    instance.start();
    this.#writes += 1;
    const value = Buffer.from(`${instance.syncer.pid}-${this.#writes}`);
    await ensure(this.#world, this.#source, 'KV/Put', { key: Buffer.from(KEY), value });
    await this.#world.eventually('the second pair to replicate', async () => {
      const found = await this.#destination.any.get(KEY);
      ok(found?.value.equals(value), `${KEY} is ${found?.value} instead of ${value}`);
    });
  }

  /** Stops it for good, and deletes its checkpoint, as a refused failback advises. */
  async remove(): Promise<void> {
    await this.instance[Symbol.asyncDispose]();
    this.#world.secondPair = undefined;
    await ensure(this.#world, this.#destination, 'KV/DeleteRange', {
      key: Buffer.from(`${CHECKPOINT_ROOT}/`),
      range_end: Buffer.from(`${CHECKPOINT_ROOT}0`),
    });
  }
}
