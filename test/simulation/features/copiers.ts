import assert from 'node:assert/strict';
import { type Action, inTurn } from '../world/actions.ts';
import type { Options } from '../world/service.ts';
import { COPIED_PREFIX } from '../world/setup.ts';
import { feature } from './feature.ts';
import { GATEWAY_PORT } from './gateways.ts';
import {
  A,
  B,
  ClusterSteps,
  clientsMoveTo,
  MachineSteps,
  OWN_PREFIX,
  PROMOTE,
  printed,
  service,
  UNDO,
} from './overwrites.ts';
import { failOver, stopClients, WAIT_MS, wait } from './steps.ts';

/* A copier into a pair. */

/** The copier's source. */
const C = new ClusterSteps('c');
const [copier, other] = [new MachineSteps('kit1'), new MachineSteps('kit2')];
const WITH_GATEWAYS = { hasGateways: true };
const MERGE = { 'on-nonempty': 'merge' };
const gatewayUrl = (name: string): string => `http://${name}:${GATEWAY_PORT}`;

/** Starts a copier on the next spare machine. */
const install =
  (options: Options = {}): Action =>
  async ({ world }) => {
    const machine = world.installKit();
    for (const name of Object.keys(machine.options))
      if (name !== 'data-dir') delete machine.options[name];
    Object.assign(machine.options, {
      source: 'watch',
      'source-endpoints': ['http://c1:2379'],
      'dest-endpoints': [gatewayUrl('gb')],
      prefix: [COPIED_PREFIX],
      ...options,
    });
    world.machines.push(machine);
    machine.start();
  };

const put = (cluster: ClusterSteps, name: string, value?: string): Action =>
  cluster.puts(COPIED_PREFIX + name, value);
const remove = (cluster: ClusterSteps, name: string): Action =>
  cluster.deletes(COPIED_PREFIX + name);
const hasKeys = (cluster: ClusterSteps, ...names: string[]): Action =>
  cluster.has(COPIED_PREFIX, Object.fromEntries(names.map(name => [name, '1'])));
const sourceWith = (...names: string[]): Action =>
  inTurn(stopClients, C.isFounded, ...names.map(name => put(C, name)));

/** What the actions write to the primary never reaches the standby. */
const losePrimaryAfter = (...lostWrites: Action[]): Action =>
  inTurn(
    // A mirror's standby gets the copier's position within a few seconds.
    wait(6),
    service.whileStopped(...lostWrites, A.stops),
    service.reports(({ failover }) => failover?.answer === 'yes'),
  );
const undoFailover = inTurn(A.starts, service.runs(`${UNDO} --cluster-id=<b>`), clientsMoveTo(A));

/* What a copier's operator has decided outlasts a failover. */

/** What becomes of a copier during the failover. An `upgraded` one has no copy in its directory yet. */
const FATES = {
  running: inTurn(),
  restarted: copier.dies,
  emptied: inTurn(copier.dies, copier.loses()),
  upgraded: inTurn(copier.dies, copier.loses('last-checkpoint.json')),
};
const DECISIONS = {
  promoted: inTurn(install(), copier.replicates, copier.runs('promote'), put(A, 'copied', 'new')),
  merged: inTurn(
    install(MERGE),
    copier.replicates,
    copier.uses({ 'on-nonempty': undefined }),
    copier.restarts,
    copier.replicates,
  ),
};

const stopsWith =
  (code: string): Action =>
  async stage => {
    const before = B.read(stage, COPIED_PREFIX);
    assert.deepEqual(Object.keys(before), ['after', 'before', 'copied']);
    await copier.exitsWith(code)(stage);
    assert.deepEqual(B.read(stage, COPIED_PREFIX), before);
  };
const staysPromoted = inTurn(
  // A copier that runs has to write its checkpoint at the successor.
  wait(10),
  copier.dies,
  copier.starts,
  stopsWith('DEST_PROMOTED'),
);
const merges = inTurn(
  hasKeys(B, 'after', 'before', 'copied', 'later'),
  copier.reports(({ destination }) => destination.consistent),
  hasKeys(B, 'after', 'before', 'copied', 'later'),
);
const resetAsAdvised: Action = async stage => {
  const advice = await copier.exitsWith('DEST_CHECKPOINT_LOST')(stage);
  await copier.whileStopped(
    copier.runs(`${printed(advice, 'reset')} --yes`),
    copier.uses(MERGE),
  )(stage);
};

/** A watch with a prefix does not see a copier's checkpoint, so its standby has no copy of it. */
const OUTCOMES = [
  ['watch', 'promoted', 'running', staysPromoted],
  ['watch', 'promoted', 'restarted', stopsWith('DEST_PROMOTED')],
  ['watch', 'promoted', 'emptied', stopsWith('DEST_NOT_EMPTY')],
  ['watch', 'promoted', 'upgraded', stopsWith('DEST_CHECKPOINT_LOST')],
  ['watch', 'merged', 'running', merges],
  ['watch', 'merged', 'restarted', merges],
  ['watch', 'merged', 'emptied', inTurn(stopsWith('DEST_NOT_EMPTY'), copier.uses(MERGE), merges)],
  [
    'watch',
    'merged',
    'upgraded',
    inTurn(stopsWith('DEST_CHECKPOINT_LOST'), resetAsAdvised, merges),
  ],
  ['mirror', 'promoted', 'running', staysPromoted],
  ['mirror', 'promoted', 'emptied', stopsWith('DEST_PROMOTED')],
  ['mirror', 'merged', 'emptied', merges],
  ['mirror', 'merged', 'upgraded', merges],
] as const;

for (const [setup, decision, fate, outcome] of OUTCOMES)
  feature(
    `copier-${decision}-${fate}`,
    `a failover keeps the clients' keys among those of a copier that is ${decision} and ${fate}`,
    [setup],
    [
      sourceWith('copied'),
      DECISIONS[decision],
      put(A, 'before'),
      losePrimaryAfter(FATES[fate]),
      failOver,
      stopClients,
      put(B, 'after'),
      put(C, 'later'),
      fate === 'running' ? inTurn() : copier.starts,
      outcome,
      copier.dies,
      A.starts,
    ],
    { ...WITH_GATEWAYS, hasPrefix: setup === 'watch' },
  );

/* Copiers with several instances or gateways. */

const learnerAt = ({ name }: MachineSteps): Options => ({
  source: 'raft',
  join: true,
  ha: true,
  'listen-peer-urls': `http://${name}:2390`,
  'http-listen': `${name}:9380`,
  'http-token-file': '/token',
});

feature(
  'copier-instances-keep-learner',
  "a copier's passive instance takes over at the new primary, with the same learner",
  ['replica'],
  [
    sourceWith('deleted', 'kept'),
    install(learnerAt(copier)),
    copier.replicates,
    install(learnerAt(other)),
    other.isWarm,
    service.reports(({ copiers }) => copiers?.length === 1),
    losePrimaryAfter(remove(C, 'deleted'), put(C, 'new'), hasKeys(A, 'kept', 'new')),
    copier.dies,
    failOver,
    hasKeys(B, 'kept', 'new'),
    other.replicates,
    async stage => assert.equal(stage.world.stateOf(C.in(stage)).membership.members.size, 2),
    A.starts,
  ],
  WITH_GATEWAYS,
);

const nearGateway = new MachineSteps('ga');

feature(
  'copier-follows-undo',
  'a copier with two gateways follows an undone promotion',
  ['mirror'],
  [
    sourceWith('deleted', 'kept'),
    install({ 'dest-endpoints': ['ga', 'gb'].map(gatewayUrl) }),
    copier.replicates,
    losePrimaryAfter(),
    nearGateway.dies,
    failOver,
    stopClients,
    remove(C, 'deleted'),
    put(C, 'new'),
    hasKeys(B, 'kept', 'new'),
    copier.reports(({ verdict }) => verdict?.state === 'good'),
    undoFailover,
    hasKeys(A, 'kept', 'new'),
    hasKeys(B, 'kept', 'new'),
    copier.reports(({ verdict }) => verdict?.state === 'good'),
    // The standby has the copier's checkpoint, which is no second primary to choose from.
    async stage => {
      const hasCopy = () => Object.keys(B.read(stage, OWN_PREFIX)).join().includes('copiers/');
      assert.ok(await stage.world.until(hasCopy, WAIT_MS), 'the checkpoint has no copy');
      const alone = [...PROMOTE.split(' '), '--standby-only', '--dry-run'];
      const flags = ['--dest-endpoints=http://b1:2379', '--data-dir=/none'];
      const { exitCode, stderr } = await service
        .in(stage)
        .whileStopped(() => stage.world.installKit().run([...alone, ...flags]));
      assert.equal(exitCode, 0, stderr);
    },
    nearGateway.starts,
  ],
  WITH_GATEWAYS,
);

const ANY_CODE = /./;
const [SHOP, PAY] = [`${COPIED_PREFIX}shop/`, `${COPIED_PREFIX}pay/`];

feature(
  'copier-checkpoint-taken',
  'a new service cannot take the checkpoint of another prefix',
  ['mirror'],
  [
    sourceWith('shop/a', 'pay/a'),
    install({ ...MERGE, prefix: [SHOP] }),
    copier.replicates,
    install({ ...MERGE, prefix: [SHOP, PAY] }),
    other.exitsWith(ANY_CODE),
    other.dies,
    copier.whileStopped(
      other.uses({ prefix: [PAY] }),
      other.starts,
      async stage => assert.match(await other.exitsWith(ANY_CODE)(stage), /--checkpoint-prefix=/),
      other.dies,
      hasKeys(A, 'shop/a'),
      copier.loses(),
      copier.uses({ prefix: [SHOP, PAY] }),
    ),
    hasKeys(A, 'pay/a', 'shop/a'),
  ],
  WITH_GATEWAYS,
);
