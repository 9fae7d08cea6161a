import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import type { PromotionStatus } from '../../../src/promotion/types.ts';
import { EntryType } from '../../../src/etcd/wire/types.ts';
import { SegmentedLog } from '../../../src/storage/log/segmented-log.ts';
import { type Action, inTurn, option, powerOn, rebuild } from '../world/actions.ts';
import { APP_PREFIX, DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, WHOLE_LOG } from './feature.ts';
import { CHANGE_PREFIX, change, replicatesFrom } from './steps/changes.ts';
import { clientsWrite, quiet, stopClients } from './steps/clients.ts';
import { leavesUnchanged, revisionAt, storeAt } from './steps/clusters.ts';
import { EXIT_REFUSED, FAILOVER, fails, json, run, succeeds, suggested } from './steps/commands.ts';
import { removeFile } from './steps/files.ts';
import { times, wait } from './steps/flow.ts';
import { dataAt, numbered, put } from './steps/keys.ts';
import { replicateLeased } from './steps/leases.ts';
import {
  addMachine,
  processOf,
  restartWith,
  serviceOf,
  whileKilled,
  whileStopped,
} from './steps/machines.ts';
import { learnersAt } from './steps/members.ts';
import { withNewPair } from './steps/pairs.ts';
import { freeze, kill, start, startAll, thaw } from './steps/power.ts';
import {
  APP_KEYS,
  COMPLETE,
  failOver,
  HOUR_SECONDS,
  INCOMPLETE,
  needsAfterPromote,
  promotes,
  refused,
  refusesPromotion,
  startPromotion,
  succeeded,
  untilStep,
} from './steps/promotions.ts';
import { haveSameData, untilEqual } from './steps/replication.ts';
import { statusOf, turnOnHa, untilError, untilReplicating, untilStatus } from './steps/status.ts';

/* A mirror's promotion. */

feature(
  'idle-writers',
  'a promotion is not called lossless if the primary was written while it ran',
  ['mirror', 'watch'],
  [
    stopClients,
    async stage => {
      stage.world.console.after(600, () => void stage.clients.write());
      await failOver(stage);
    },
    untilStatus(({ promotion }) => promotion?.complete === false),
  ],
);

feature(
  'failover-from-directory',
  'a failover from the data directory needs --accept-loss, and has the data of the revision that it reports',
  ['mirror'],
  [
    quiet,
    clientsWrite(20),
    whileKilled(
      kill('primary'),
      refusesPromotion('promote --dry-run', 'PROMOTE_SOURCE_SILENT'),
      async stage => {
        const { revision, seat = '' } = await promotes(FAILOVER, INCOMPLETE)(stage);
        assert.match(seat, /etcdctl member remove/);
        const replicated = storeAt(stage, 'standby').range(APP_KEYS, revision);
        const expected = new Map(replicated.map(({ key, value }) => [key, value]));
        assert.deepEqual(dataAt(stage, 'primary'), expected);
      },
      start('standby'),
      promotes('promote', { step: 'done' }),
    ),
    needsAfterPromote('DEST_PROMOTED'),
  ],
);

const failOverWithBacklog = inTurn(
  start('standby'),
  refusesPromotion('promote', 'PROMOTE_SOURCE_SILENT'),
  promotes(FAILOVER, INCOMPLETE),
  haveSameData,
);
for (const [by, failOverBy] of Object.entries({
  service: failOverWithBacklog,
  directory: whileKilled(failOverWithBacklog),
}))
  feature(
    `failover-with-backlog-by-${by}`,
    `a failover by the ${by} applies what was received while the standby was down`,
    ['watch'],
    [quiet, kill('standby'), clientsWrite(20), wait(2), kill('primary'), failOverBy, startAll],
  );

feature(
  'writes-until-learner-removal',
  'a promotion without source endpoints reports the writes until its learner is removed, also when repeated',
  ['mirror'],
  [
    quiet,
    option('source-endpoints', undefined),
    restartWith('source-peers', 'http://a1:2380'),
    untilReplicating,
    wait(3),
    async stage => {
      const promoting = startPromotion(stage, 'promote --bump-revision=1000');
      await untilStep(stage, processOf(stage), 'measuring');
      await clientsWrite(10)(stage);
      const { warnings } = await succeeded(promoting, INCOMPLETE);
      assert(
        warnings.some(({ kind }) => kind === 'known-loss'),
        'the loss is not counted',
      );
      assert.deepEqual(learnersAt(stage, 'standby'), []);
    },
    whileStopped(promotes('promote', INCOMPLETE)),
    option('source-peers', undefined),
    restartWith('source-endpoints', ['http://a1:2379']),
  ],
);

for (const ha of [false, true])
  feature(
    `failover-without-data${ha ? '-under-ha' : ''}`,
    `a service without data refuses a failover, and keeps running${ha ? ' under --ha' : ''}`,
    ['mirror'],
    [
      quiet,
      whileStopped(
        rebuild('standby', 'new ID'),
        kill('primary'),
        option('ha', ha),
        removeFile(DATA_DIR),
      ),
      wait(10),
      async stage => {
        const service = processOf(stage);
        const { step, error } = await refusesPromotion(FAILOVER, 'DATA_DIR')(stage);
        assert.equal(step, 'refused');
        assert.match(error?.message ?? '', /--standby-only/);
        await inTurn(start('primary'), untilReplicating, untilEqual)(stage);
        assert(service.isUp, 'the service has exited');
      },
    ],
  );

feature(
  'promotion-on-another-host',
  "a promotion on another host does not take over the running instance's learner",
  ['mirror'],
  [
    quiet,
    leavesUnchanged('primary', stage =>
      run(addMachine(stage), 'promote --json', EXIT_REFUSED, 'DATA_DIR'),
    ),
    clientsWrite(1),
    untilEqual,
    untilReplicating,
  ],
);

function lockHoldersIn({ restarts }: PromotionStatus): string {
  return restarts?.find(({ kind }) => kind === 'locks')?.clients ?? '';
}

feature(
  'failover-from-frozen-source',
  'a failover from a frozen source warns about locks, and leaves the learner to the operator',
  ['mirror'],
  [
    quiet,
    replicateLeased(`${APP_PREFIX}leased/jobs/abc`, HOUR_SECONDS, 0xabcn),
    async stage =>
      assert.match(lockHoldersIn(await promotes('promote --dry-run')(stage)), /jobs\//),
    freeze('primary'),
    async stage => {
      const fields = { ...INCOMPLETE, source_answers: false };
      const report = await promotes(FAILOVER, fields)(stage);
      const { warnings, seat = '' } = report;
      assert.match(lockHoldersIn(report), /jobs\//);
      assert.match(warnings.find(({ kind }) => kind === 'locks')?.text ?? '', /jobs/);
      assert.match(seat, /etcdctl member remove/);
    },
    thaw('a'),
  ],
);

feature(
  'failover-from-recreated-source',
  'a failover from a recreated source is reported as incomplete',
  ['mirror'],
  [quiet, whileKilled(rebuild('primary', 'same ID'), promotes(FAILOVER, INCOMPLETE))],
);

const catchesUpAfter = (delay: Action): Action =>
  whileStopped(clientsWrite(1), delay, promotes(FAILOVER, COMPLETE), haveSameData);

feature(
  'promotion-with-slow-directory',
  'a data directory that is slow to open does not make a live source look dead',
  ['mirror'],
  [
    quiet,
    catchesUpAfter(async ({ world: { network } }) => {
      network.failureOf = (_, __, path) => {
        if (path !== `${DATA_DIR}/settled-readings.json`) return undefined;
        network.failureOf = undefined;
        return 'timeout';
      };
    }),
    async ({ world }) => assert.equal(world.network.failureOf, undefined, 'nothing was delayed'),
  ],
);
feature(
  'promotion-with-late-standby',
  'under --ha, a promotion from the data directory catches up although the standby is down at first',
  ['mirror'],
  [
    quiet,
    turnOnHa,
    catchesUpAfter(async stage => {
      await kill('standby')(stage);
      // Longer than a promotion waits to connect to the source.
      stage.world.console.after(8_000, () => void start('standby')(stage));
    }),
  ],
);

feature(
  'slow-promotion-of-idle-source',
  'a slow promotion still sees an idle source as idle',
  ['watch'],
  [
    quiet,
    async stage => {
      const promoting = startPromotion(stage, 'promote');
      await untilStep(stage, processOf(stage), 'draining');
      // Longer than a response from the source counts as fresh.
      await inTurn(freeze('standby'), wait(13), thaw('standby'))(stage);
      await succeeded(promoting, COMPLETE);
    },
  ],
);

feature(
  'silence-after-dry-run',
  "opening the data directory does not reset the duration of the source's silence",
  ['mirror'],
  [
    quiet,
    whileKilled(kill('primary'), async stage => {
      for (const file of serviceOf(stage).disk.entries.values())
        if (file !== 'directory') file.mtimeMs = Date.now() - 1_000 * HOUR_SECONDS;
      for (let left = 2; left > 0; left -= 1) {
        const report = await refusesPromotion('promote --dry-run', 'PROMOTE_SOURCE_SILENT')(stage);
        assert((report.source_silent_seconds ?? 0) >= HOUR_SECONDS, 'the silence was reset');
      }
    }),
    startAll,
  ],
);

feature(
  'source-lost-in-drain',
  'a promotion is refused if the source dies during the drain, and --accept-loss promotes what has arrived',
  ['mirror'],
  [
    quiet,
    restartWith('log-max-size', '2MiB'),
    untilReplicating,
    kill('standby'),
    ...numbered('large/', 0, 9).map(key => put('primary', key, 'v'.repeat(512 * 1024))),
    untilError('LOG_FULL'),
    async stage => {
      const planned = startPromotion(stage, 'promote');
      await untilStatus(({ promotion }) => promotion?.step === 'draining')(stage);
      await inTurn(kill('primary'), start('standby'))(stage);
      assert.equal((await refused(planned, 'PROMOTE_SOURCE_SILENT')).step, 'refused');
    },
    promotes(FAILOVER, INCOMPLETE),
    async stage => assert(storeAt(stage, 'primary').get('large/0'), 'the backlog is lost'),
    startAll,
  ],
  WHOLE_LOG,
);

feature(
  'cancelled-without-standby',
  'a promotion that is cancelled while the standby is down does not run when it is back',
  ['mirror'],
  [
    quiet,
    kill('standby'),
    async stage => {
      const first = startPromotion(stage, FAILOVER);
      await untilStatus(({ promotion }) => promotion !== undefined)(stage);
      // A later request joins a running promotion only if it has the same options.
      const { code, stderr } = await startPromotion(stage, 'promote').ended;
      assert.equal(code, 'PROMOTE_UNDER_WAY');
      assert.match(stderr, / promote --accept-loss$/m);
      first.process.signal('SIGINT');
      assert.equal((await refused(first, 'PROMOTE_CALLED_OFF')).step, 'refused');
    },
    startAll,
    clientsWrite(1),
    untilEqual,
    untilReplicating,
  ],
);

feature(
  'promotion-of-killed-active',
  "a promotion from a killed active instance's directory is not redirected to that instance",
  ['mirror'],
  [quiet, option('ha-lease-ttl', '60s'), turnOnHa, whileKilled(promotes('promote', COMPLETE))],
);

/** Appends entries that cannot be applied, as if from a leader whose entries were never committed. */
async function appendUncommitted(stage: Stage, count: number): Promise<void> {
  const { world } = stage;
  const { disk } = world.console;
  world.console.disk = serviceOf(stage).disk;
  const log = await SegmentedLog.open({ dir: `${DATA_DIR}/log`, clusterId: world.primary.id });
  const { lastIndex, lastTerm: term } = log;
  const entry = { term, type: EntryType.Normal, data: Buffer.from([0xff]) };
  log.append(Array.from({ length: count }, (_, i) => ({ ...entry, index: lastIndex + 1 + i })));
  await log.close();
  world.console.disk = disk;
}

for (const uncommitted of [0, 5, 100])
  feature(
    `outdated-log-with-${uncommitted}-uncommitted`,
    `with an outdated log that ends in ${uncommitted} uncommitted entries, a failover starts from the standby's position`,
    ['mirror'],
    [
      quiet,
      kill('standby'),
      clientsWrite(1),
      untilStatus(({ positions }) => (positions.durable ?? 0) > positions.confirmed),
      async stage => {
        const service = serviceOf(stage);
        const earlier = service.disk.copy();
        // The primary's member elects itself again, in the next term.
        if (uncommitted > 0) await kill('primary')(stage);
        await inTurn(startAll, clientsWrite(20), untilEqual, wait(2))(stage);
        const { positions } = await statusOf(stage, service);
        await whileKilled(kill('primary'), async () => {
          service.replaceDisk(earlier);
          await appendUncommitted(stage, uncommitted);
          const { confirmed = 0 } = await promotes(FAILOVER, INCOMPLETE)(stage);
          assert(confirmed >= positions.confirmed, `the position went back to ${confirmed}`);
        })(stage);
      },
      haveSameData,
      startAll,
    ],
  );

for (const [name, others, flags] of [
  ['failover', [], ['--accept-loss']],
  ['promotion', ['/other=1', '/other=2', '/other=3'], []],
] as const)
  feature(
    `old-revisions-after-${name}`,
    `after a ${name}, a standby with ${others.length} other writes rejects the revisions of the source`,
    ['mirror'],
    [
      withNewPair(
        { 'on-nonempty': 'merge' },
        // The key's revision at the standby then equals that of an older version at the source.
        change('a', ...Array.from({ length: 50 }, (_, i) => `object=${i}`)),
        change('b', ...others),
        powerOn,
        change('a', 'object=latest'),
        replicatesFrom('a'),
        async stage => {
          const isPlanned = flags.length === 0;
          const latest = revisionAt(stage, 'a');
          if (!isPlanned) await kill('a')(stage);
          const report = await json(serviceOf(stage), ['promote', flags]);
          assert.deepEqual([report.complete, report.hindrances], [isPlanned, []]);
          // A failover skips the revisions that the source issued last and never sent.
          assert(report.destination_revision > report.highest_revision + (isPlanned ? 0 : 1_000));
          const store = storeAt(stage, 'b');
          const object = required(store.get(`${CHANGE_PREFIX}object`), 'the key');
          assert.equal(object.value, 'latest');
          assert(object.modRevision > latest, 'a compare with an old revision could succeed');
          assert(store.compacted > latest, 'a watch from an old revision could start');
        },
      ),
    ],
  );

for (const [name, id, setups] of [
  ['repeated-promotion-of-erased-standby', 'same ID', ['mirror']],
  ['repeated-promotion-of-replaced-standby', 'new ID', ['watch-ha']],
] as const)
  feature(
    name,
    `a repeated promotion refuses once the promoted cluster has been erased (${id})`,
    setups,
    [
      quiet,
      times(2, succeeds(FAILOVER)),
      rebuild('standby', id),
      async stage => {
        const service = serviceOf(stage);
        const { output } = await run(service, FAILOVER, 'PROMOTE_INCONSISTENT', 'erased');
        await whileStopped(fails(FAILOVER, EXIT_REFUSED))(stage);
        for (const command of ['promote --confirm-primary', 'failback'])
          await run(service, [suggested(output, command), '--yes']);
      },
      untilReplicating,
    ],
  );
