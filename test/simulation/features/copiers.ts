import assert from 'node:assert/strict';
import { type Action, inTurn } from '../world/actions.ts';
import type { Options } from '../world/service.ts';
import { COPIED_PREFIX, DATA_DIR } from '../world/setup.ts';
import { feature } from './feature.ts';
import { clientsMoveTo, stopClients } from './steps/clients.ts';
import { type ClusterName, found } from './steps/clusters.ts';
import { exitsWith, run, STANDBY_ONLY, succeeds, suggested, UNDO } from './steps/commands.ts';
import { removeFile } from './steps/files.ts';
import { until, wait } from './steps/flow.ts';
import { put, recordsAt, removePrefix, untilHas, valuesAt } from './steps/keys.ts';
import {
  addBareMachine,
  addMachine,
  configure,
  type MachineName,
  machineOf,
  restart,
  whileStopped,
  whileStoppedAt,
} from './steps/machines.ts';
import { membersAt } from './steps/members.ts';
import { GATEWAY_PORT } from './steps/network.ts';
import { kill, start } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { isGood, isReplicating, isWarm, untilCanFailOver, untilStatus } from './steps/status.ts';

/* A copier into a pair. */

/** The machines that `install` adds, in turn. Their source is cluster c. */
const [COPIER, OTHER] = ['kit1', 'kit2'] as const;
const WITH_GATEWAYS = { hasGateways: true };
const MERGE = { 'on-nonempty': 'merge' };
const gatewayUrl = (name: string): string => `http://${name}:${GATEWAY_PORT}`;

/** Starts a copier on the next spare machine. */
const install =
  (options: Options = {}): Action =>
  async stage => {
    const machine = addBareMachine(stage, {
      source: 'watch',
      'source-endpoints': ['http://c1:2379'],
      'dest-endpoints': [gatewayUrl('gb')],
      prefix: [COPIED_PREFIX],
      ...options,
    });
    stage.world.machines.push(machine);
    machine.start();
  };

const putCopied = (cluster: ClusterName, name: string, value?: string): Action =>
  put(cluster, COPIED_PREFIX + name, value);
const removeCopied = (cluster: ClusterName, name: string): Action =>
  removePrefix(cluster, COPIED_PREFIX + name);
const hasKeys = (cluster: ClusterName, ...names: string[]): Action =>
  untilHas(cluster, COPIED_PREFIX, Object.fromEntries(names.map(name => [name, '1'])));
const sourceWith = (...names: string[]): Action =>
  inTurn(stopClients, found('c'), ...names.map(name => putCopied('c', name)));

/** What the actions write to the primary never reaches the standby. */
const losePrimaryAfter = (...lostWrites: Action[]): Action =>
  inTurn(
    // A mirror's standby gets the copier's position within a few seconds.
    wait(6),
    whileStopped(...lostWrites, kill('a')),
    untilCanFailOver('yes'),
  );
const undoFailover = inTurn(
  start('a'),
  wait(3),
  async ({ judge }) => judge.rolesMayChange(),
  succeeds(`${UNDO} --cluster-id=<b>`),
  clientsMoveTo('a'),
);

/* What a copier's operator has decided outlasts a failover. */

/** What becomes of a copier during the failover. An `upgraded` one has no copy in its directory yet. */
const FATES = {
  running: inTurn(),
  restarted: kill(COPIER),
  emptied: inTurn(kill(COPIER), removeFile(DATA_DIR, COPIER)),
  upgraded: inTurn(kill(COPIER), removeFile(`${DATA_DIR}/last-checkpoint.json`, COPIER)),
};
const DECISIONS = {
  promoted: inTurn(
    install(),
    untilStatus(isReplicating, COPIER),
    stage => run(machineOf(stage, COPIER), 'promote'),
    putCopied('a', 'copied', 'new'),
  ),
  merged: inTurn(
    install(MERGE),
    untilStatus(isReplicating, COPIER),
    configure(COPIER, { 'on-nonempty': undefined }),
    restart(COPIER),
    untilStatus(isReplicating, COPIER),
  ),
};

const stopsWith =
  (code: string): Action =>
  async stage => {
    const before = valuesAt(stage, 'b', COPIED_PREFIX);
    assert.deepEqual(Object.keys(before), ['after', 'before', 'copied']);
    await exitsWith(code, COPIER)(stage);
    assert.deepEqual(valuesAt(stage, 'b', COPIED_PREFIX), before);
  };
const staysPromoted = inTurn(
  // A copier that runs has to write its checkpoint at the successor.
  wait(10),
  kill(COPIER),
  start(COPIER),
  stopsWith('DEST_PROMOTED'),
);
const merges = inTurn(
  hasKeys('b', 'after', 'before', 'copied', 'later'),
  untilStatus(({ destination }) => destination.consistent, COPIER),
  hasKeys('b', 'after', 'before', 'copied', 'later'),
);
const resetAsAdvised: Action = async stage => {
  const advice = await exitsWith('DEST_CHECKPOINT_LOST', COPIER)(stage);
  await whileStoppedAt(
    COPIER,
    stage => run(machineOf(stage, COPIER), `${suggested(advice, 'reset')} --yes`),
    configure(COPIER, MERGE),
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
  [
    'watch',
    'merged',
    'emptied',
    inTurn(stopsWith('DEST_NOT_EMPTY'), configure(COPIER, MERGE), merges),
  ],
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
      putCopied('a', 'before'),
      losePrimaryAfter(FATES[fate]),
      failOver,
      stopClients,
      putCopied('b', 'after'),
      putCopied('c', 'later'),
      fate === 'running' ? inTurn() : start(COPIER),
      outcome,
      kill(COPIER),
      start('a'),
    ],
    { ...WITH_GATEWAYS, hasPrefix: setup === 'watch' },
  );

/* Copiers with several instances or gateways. */

const learnerAt = (name: MachineName): Options => ({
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
    install(learnerAt(COPIER)),
    untilStatus(isReplicating, COPIER),
    install(learnerAt(OTHER)),
    untilStatus(isWarm, OTHER),
    untilStatus(({ copiers }) => copiers?.length === 1),
    losePrimaryAfter(
      removeCopied('c', 'deleted'),
      putCopied('c', 'new'),
      hasKeys('a', 'kept', 'new'),
    ),
    kill(COPIER),
    failOver,
    hasKeys('b', 'kept', 'new'),
    untilStatus(isReplicating, OTHER),
    async stage => assert.equal(membersAt(stage, 'c').length, 2),
    start('a'),
  ],
  WITH_GATEWAYS,
);

feature(
  'copier-follows-undo',
  'a copier with two gateways follows an undone promotion',
  ['mirror'],
  [
    sourceWith('deleted', 'kept'),
    install({ 'dest-endpoints': ['ga', 'gb'].map(gatewayUrl) }),
    untilStatus(isReplicating, COPIER),
    losePrimaryAfter(),
    kill('ga'),
    failOver,
    stopClients,
    removeCopied('c', 'deleted'),
    putCopied('c', 'new'),
    hasKeys('b', 'kept', 'new'),
    untilStatus(isGood, COPIER),
    undoFailover,
    hasKeys('a', 'kept', 'new'),
    hasKeys('b', 'kept', 'new'),
    untilStatus(isGood, COPIER),
    // The standby has the copier's checkpoint, which is no second primary to choose from.
    until(stage => recordsAt(stage, 'b').some(({ key }) => key.includes('copiers/'))),
    whileStopped(stage =>
      run(
        addMachine(stage),
        `${STANDBY_ONLY} --dry-run --dest-endpoints=http://b1:2379 --data-dir=/none`,
      ),
    ),
    start('ga'),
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
    untilStatus(isReplicating, COPIER),
    install({ ...MERGE, prefix: [SHOP, PAY] }),
    exitsWith(ANY_CODE, OTHER),
    kill(OTHER),
    whileStoppedAt(
      COPIER,
      configure(OTHER, { prefix: [PAY] }),
      start(OTHER),
      async stage => assert.match(await exitsWith(ANY_CODE, OTHER)(stage), /--checkpoint-prefix=/),
      kill(OTHER),
      hasKeys('a', 'shop/a'),
      removeFile(DATA_DIR, COPIER),
      configure(COPIER, { prefix: [SHOP, PAY] }),
    ),
    hasKeys('a', 'pay/a', 'shop/a'),
  ],
  WITH_GATEWAYS,
);
