import assert from 'node:assert/strict';
import { Host } from '../machine/host.ts';
import { Socket } from '../machine/socket.ts';
import { type Action, inTurn, powerOff, powerOn, rebuild, rehearsal } from '../world/actions.ts';
import { DATA_DIR } from '../world/setup.ts';
import { feature, MODES } from './feature.ts';
import { must } from './steps/commands.ts';
import { removeFile } from './steps/files.ts';
import { WAIT_MS, wait } from './steps/flow.ts';
import {
  cutSites,
  GATEWAY,
  gatewayReports,
  gatewaysLeadTo,
  restartGateways,
} from './steps/gateways.ts';
import { configure, restart, whileStopped } from './steps/machines.ts';
import { GATEWAY_PORT } from './steps/network.ts';
import { kill, start, startAll } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { untilReplicating } from './steps/status.ts';

/* Gateways, which lead clients to the primary. */

feature(
  'gateways',
  'gateways follow the primary through a rehearsal and a cut line',
  MODES,
  [
    rehearsal,
    gatewaysLeadTo('a', 'a'),
    kill('primary'),
    gatewaysLeadTo('', ''),
    startAll,
    must('rehearse --end'),
    powerOff,
    restartGateways,
    gatewaysLeadTo('a', 'a'),
    powerOn,
    untilReplicating,
    cutSites(90),
    gatewaysLeadTo('a', ''),
    failOver,
    gatewaysLeadTo('a', 'b'),
    wait(60),
    gatewaysLeadTo('b', 'b'),
    cutSites(30),
    restartGateways,
    gatewaysLeadTo('', 'b'),
  ],
  { hasGateways: true },
);

const hasProblem = (text: string): Action =>
  gatewayReports(({ gateway: { problems } }) => problems.join().includes(text));
const gatewayIsGood = gatewayReports(({ verdict }) => verdict.state === 'good');

/** Sets the pair up again, with gateways that have not seen it. The actions precede its first start. */
const newPairUnder = (prefix: string, ...actions: Action[]): Action =>
  whileStopped(
    async ({ world: { primary }, judge }) =>
      judge.destroy(primary, () => primary.wipe({ newClusterId: 0xa000_0000n })),
    removeFile(DATA_DIR),
    configure('s0', { 'checkpoint-prefix': prefix }),
    rebuild('standby', 'new ID'),
    ({ world }) =>
      Promise.all(world.gateways.map(each => each.whileStopped(async () => each.replaceDisk()))),
    ...actions,
  );

feature(
  'gateway-nested-prefix',
  'a gateway finds a pair under a nested checkpoint prefix, and follows it',
  ['mirror'],
  [
    newPairUnder('__etcd_syncer__/second/', hasProblem('would not see a failover')),
    untilReplicating,
    gatewayIsGood,
    failOver,
    gatewaysLeadTo('b', 'b'),
  ],
  { hasGateways: true },
);

for (const [name, operation, side] of [
  ['rehearsal', must('rehearse'), 'source'],
  ['failover', failOver, 'destination'],
] as const)
  feature(
    `gateway-prefix-in-${name}`,
    `a replica's ${name} reveals its checkpoint prefix to a gateway`,
    ['replica'],
    [
      newPairUnder('/ops/'),
      untilReplicating,
      gatewayIsGood,
      operation,
      gatewayReports(
        ({ gateway: { serving, problems } }) =>
          serving === side && problems.length === 1 && problems.join().includes('=/ops/'),
      ),
    ],
    { hasGateways: true },
  );

const LINE_URL = 'http://line:2379';

/** Opens a second path to the first primary's member, through the host `line`. */
const openLine: Action = async ({ world: { network } }) => {
  const line = new Host(network, 'line');
  line.start();
  line.listeners.set(2379, client => {
    const member = new Socket(line, network.resolve('a1', 2379), 2379);
    client.onPacket = packet => member.send(packet);
    client.onClosed = () => member.destroy();
    member.onClosed = () => client.destroy();
    member.onPacket = packet => {
      client.send(packet);
      if (packet.isLast) for (const socket of [client, member]) socket.close();
    };
  });
};
const atLine =
  (change: 'freeze' | 'thaw'): Action =>
  async ({ world }) =>
    world.network.resolve('line', 2379)[change]();
const usesOnly = (expected: string): Action =>
  gatewayReports(({ gateway: { clusters } }) => {
    const inUse = clusters.source.members.filter(({ in_use }) => in_use);
    return inUse.map(({ url }) => url).join() === expected;
  });

/** Expects that the gateway closes a connection that was opened before the action. */
const movesClientsAfter =
  (action: Action): Action =>
  async stage => {
    const { world } = stage;
    const client = new Socket(
      world.console,
      world.network.resolve(GATEWAY, GATEWAY_PORT),
      GATEWAY_PORT,
    );
    const head = { method: 'POST', url: '/etcdserverpb.Watch/Watch', status: 0, headers: {} };
    client.send({ head, chunk: undefined, isLast: false });
    await world.sleep(3_000);
    assert(!client.destroyed, 'the connection was closed too early');
    await action(stage);
    assert(await world.until(() => client.destroyed, WAIT_MS), 'the connection stays open');
  };

feature(
  'gateway-second-path',
  'a gateway uses a second path only while the first is silent',
  ['mirror'],
  [
    openLine,
    configure(GATEWAY, { 'source-endpoints': [LINE_URL, 'http://a1:2379'] }),
    restart(GATEWAY),
    usesOnly(LINE_URL),
    atLine('freeze'),
    usesOnly('http://a1:2379'),
    movesClientsAfter(inTurn(atLine('thaw'), usesOnly(LINE_URL))),
    configure(GATEWAY, { 'source-endpoints': ['http://a1:2379'] }),
    restart(GATEWAY),
  ],
  { hasGateways: true },
);

const servesBlindly = gatewayReports(
  ({ verdict, gateway: { serving } }) => verdict.state === 'bad' && serving === 'source',
);

feature(
  'gateway-unwritable-directory',
  'a directory that a gateway cannot write stops no client',
  ['mirror'],
  [
    async ({ world: { network } }) => {
      network.failureOf = ({ address }, _, path) =>
        address === GATEWAY && path.endsWith('state.json.tmp') ? 'refusal' : undefined;
    },
    restart(GATEWAY),
    hasProblem('a restart could forget the primary'),
    kill('a'),
    gatewaysLeadTo('', ''),
    start('a'),
    servesBlindly,
    restart(GATEWAY),
    servesBlindly,
    gatewaysLeadTo('a', 'a'),
  ],
  { hasGateways: true },
);
