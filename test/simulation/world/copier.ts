import { liveValues } from '../etcd/applied-state.ts';
import { ModelClient } from '../etcd/client.ts';
import { ModelCluster } from '../etcd/cluster.ts';
import { adviceIn } from './advice.ts';
import type { Clients } from './clients.ts';
import { GATEWAY_PORT } from './gateways.ts';
import { loginOptions } from './logins.ts';
import { Service } from './service.ts';
import { APP_PREFIX, COPIED_PREFIX } from './setup.ts';
import type { World } from './world.ts';

const WRITE_MS = 1_500;
const START_MS = 60_000;
const KEYS = Array.from({ length: 6 }, (_, i) => `${COPIED_PREFIX}${i}`);

/** A mirror from a third cluster into the pair's primary, which it reaches through a gateway. */
export class Copier {
  readonly service: Service;
  readonly #world: World;
  readonly #clients: Clients;
  readonly #source: ModelCluster;
  #stage: 'copying' | 'promoting' | 'promoted' = 'copying';
  #count = 0;

  constructor(world: World, clients: Clients, gateway: Service) {
    this.#world = world;
    this.#clients = clients;
    this.#source = new ModelCluster(world, { name: 'c', id: 0xc000n });
    this.#source.found(1);
    const isMerged = world.setup.copier === 'merged';
    this.service = new Service(world, 'copier', undefined, {
      source: 'watch',
      'source-endpoints': this.#source.members.map(({ clientUrl }) => clientUrl),
      'dest-endpoints': [`http://${gateway.address}:${GATEWAY_PORT}`],
      // Both clusters have the first primary's user.
      ...(world.setup.auth && { 'dest-user': loginOptions(world.setup)['source-user'] }),
      'after-promote': true,
      prefix: [isMerged ? APP_PREFIX : COPIED_PREFIX],
      ...(isMerged && { 'on-nonempty': 'merge' }),
    });
  }

  /** Returns once it has made its first copy. */
  async start(): Promise<void> {
    const world = this.#world;
    world.console.every(WRITE_MS, () => void this.#write());
    this.service.start();
    for (const deadlineMs = world.now + START_MS; world.now < deadlineMs; await world.sleep(1_000))
      if (adviceIn(await this.service.run(['status', '--json'])).status?.phase === 'replicating')
        return;
    throw new Error('the copier does not start');
  }

  /** From then on, its keys belong to the applications. */
  async promote(): Promise<void> {
    const world = this.#world;
    if (this.#stage === 'promoted') return;
    this.#stage = 'promoting';
    const { exitCode, code, stdout, stderr } = await this.service.run(['promote', '--accept-loss']);
    world.note(`copier's promote: ${code ?? exitCode}`, this.service, `\n${stdout}${stderr}`);
    if (exitCode !== 0) return;
    this.#stage = 'promoted';
    this.#clients.takeOver(KEYS);
  }

  /** Returns a key that differs at the primary, although the copier says that all is well. */
  async findHiddenDifference(): Promise<string | undefined> {
    if (this.#stage !== 'copying') return undefined;
    const { status } = adviceIn(await this.service.run(['status', '--json']));
    const world = this.#world;
    const differing = (): string | undefined => {
      const source = liveValues(world.stateOf(this.#source));
      const copy = world.dataOf(world.stateOf(world.primary));
      return KEYS.find(key => source.get(key) !== copy.get(key));
    };
    return status?.verdict?.state === 'good' ? differing() : undefined;
  }

  async #write(): Promise<void> {
    if (this.#stage !== 'copying' || this.#clients.isFenced) return;
    const { dice } = this.#world;
    const client = new ModelClient(dice.pick(this.#source.members).clientUrl);
    const key = dice.pick(KEYS);
    await (dice.chance(0.2)
      ? client.delete({ key })
      : client.put({ key, value: `c${++this.#count}` }));
  }
}
