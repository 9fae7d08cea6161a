import assert from 'node:assert/strict';
import { status } from '@grpc/grpc-js';
import { required } from '../../../src/base/util/required.ts';
import type { Loss, PromotionStatus } from '../../../src/promotion/types.ts';
import type { ModelMember } from '../etcd/member.ts';
import { ClientCall } from '../etcd/rpc/call.ts';
import { EventType, WatchRequest, WatchResponse } from '../etcd/wire/kv.ts';
import { type Action, inTurn, option, powerOff } from '../world/actions.ts';
import type { Stage } from '../world/stage.ts';
import { ALL, feature, HA_MODES, MODES } from './feature.ts';
import { clientsMoveTo, quiet } from './steps/clients.ts';
import { memberOf, type Role, revisionAt, storeAt } from './steps/clusters.ts';
import {
  begin,
  EXIT_REFUSED,
  FAILOVER,
  fails,
  json,
  type Line,
  must,
  run,
  STANDBY_ONLY,
  UNDO,
} from './steps/commands.ts';
import { until, untilSame, wait } from './steps/flow.ts';
import {
  CHECKPOINT_PREFIX,
  churn,
  compact,
  keysAt,
  outgrowLog,
  put,
  remove,
} from './steps/keys.ts';
import { putLeased } from './steps/leases.ts';
import { processOf, restartWith, serviceOf, whileKilled, whileStopped } from './steps/machines.ts';
import { firewall, TO_LEARNER, TO_PEER_PORT } from './steps/network.ts';
import { freeze, kill, killActive, reboot, start, startAll, thaw } from './steps/power.ts';
import { promotes } from './steps/promotions.ts';
import { catchesUp, untilEqual } from './steps/replication.ts';
import { changesIn, failBack, untilFailbackIsDue } from './steps/reversals.ts';
import { statusOf, untilReplicating, untilStatus, untilWarm } from './steps/status.ts';

/* Promotions with --skip-compaction, which lets watches continue. */

const SKIP = '--skip-compaction';

/** Follows a prefix as the resolver of etcd's Go client does: it resumes, but never lists again. */
class Watcher {
  readonly #stage: Stage;
  readonly #prefix: string;
  readonly #keys = new Set<string>();
  #member: ModelMember;
  #next: number;
  #call: ClientCall | undefined;
  #isCancelled = false;

  constructor(stage: Stage, role: Role, prefix = 'svc/') {
    this.#stage = stage;
    this.#prefix = prefix;
    this.#member = memberOf(stage, role, -1);
    this.#next = revisionAt(stage, role) + 1;
    this.#connect();
  }

  /** Waits until it has these keys, which are given without the prefix. */
  async sees(expected: string): Promise<void> {
    const view = (): string => (this.#isCancelled ? 'cancelled' : [...this.#keys].sort().join());
    await untilSame(this.#stage, view, expected);
  }

  moveToPrimary(): void {
    this.#member = memberOf(this.#stage, 'primary', -1);
    this.#call?.cancel(status.CANCELLED, 'the address has changed');
  }

  #connect(): void {
    this.#call = new ClientCall(
      `${this.#member.clientUrl}/etcdserverpb.Watch/Watch`,
      {},
      {
        onMessage: message => this.#receive(message),
        onEnd: () => this.#stage.world.console.after(500, () => this.#connect()),
      },
    );
    const create = {
      key: this.#prefix,
      rangeEnd: this.#prefix.replace(/\/$/, '0'),
      startRevision: this.#next,
    };
    this.#call.write(WatchRequest.encode({ create }));
  }

  #receive(message: Buffer): void {
    const { events, canceled } = WatchResponse.decode(message);
    this.#isCancelled ||= canceled;
    for (const event of events) {
      const { key, modRevision } = required(event.kv, 'a key');
      this.#keys[event.type === EventType.Delete ? 'delete' : 'add'](
        key.slice(this.#prefix.length),
      );
      this.#next = modRevision + 1;
    }
  }
}

/** Gives the script a watcher at each cluster, which has seen the key `svc/a`. */
const withWatchers =
  (script: (stage: Stage, moving: Watcher, nearby: Watcher) => Promise<void>): Action =>
  async stage => {
    await quiet(stage);
    const [moving, nearby] = [new Watcher(stage, 'primary'), new Watcher(stage, 'standby')];
    await put('primary', 'svc/a')(stage);
    for (const watcher of [moving, nearby]) await watcher.sees('a');
    await script(stage, moving, nearby);
    await startAll(stage);
  };

/** As in the file that `init` writes. */
const storeOption = inTurn(restartWith('skip-compaction', true), untilReplicating, wait(10));
const cutPeerPorts = firewall([TO_LEARNER, 'refusal'], [TO_PEER_PORT, 'timeout']);

const compactionIn = ({ warnings }: PromotionStatus): string | undefined =>
  warnings.find(({ text }) => text.includes('this failover compacts'))?.text;

/** The dry run predicts the failover, which compacts unless `reason` is undefined. */
const failsOver =
  (reason: RegExp | undefined, line: Line = FAILOVER): Action =>
  async stage => {
    for (const flags of [['--dry-run'], []]) {
      const report = await promotes([line, flags])(stage);
      assert.match(compactionIn(report) ?? 'none', reason ?? /^none$/);
      assert.equal(report.options?.includes(SKIP) === true, reason === undefined);
    }
  };

const predicts = (loss: Loss): Action =>
  untilStatus(
    ({ compacts_for, overview }) =>
      compacts_for === loss && /It would compact/.test(`${overview?.failover.detail}`),
  );

/** Moves the watcher to the new primary, which gets the key `svc/b`. */
const thenSees =
  (watcher: Watcher, expected: string): Action =>
  async stage => {
    await put('primary', 'svc/b')(stage);
    watcher.moveToPrimary();
    await watcher.sees(expected);
  };

feature('clean-loss-keeps-watches', 'watches continue after a loss that the service saw', ALL, [
  storeOption,
  withWatchers(async (stage, moving) => {
    await inTurn(kill('primary'), wait(30))(stage);
    assert.equal((await statusOf(stage)).compacts_for, undefined);
    await inTurn(failsOver(undefined), thenSees(moving, 'a,b'))(stage);
  }),
]);
feature('takeover-keeps-watches', 'a passive instance has seen the loss too', HA_MODES, [
  storeOption,
  untilWarm,
  withWatchers(async (stage, moving) => {
    await inTurn(wait(10), killActive, kill('primary'), wait(40))(stage);
    await inTurn(failsOver(undefined), thenSees(moving, 'a,b'))(stage);
  }),
]);
feature('kubernetes-compacts', 'Kubernetes starts on the primary after init', MODES, [
  storeOption,
  put('primary', '/registry/namespaces/default'),
  withWatchers(async (stage, moving) => {
    await inTurn(kill('primary'), wait(30))(stage);
    await fails(`${FAILOVER} ${SKIP}`, EXIT_REFUSED, /--skip-compaction=false/)(stage);
    await inTurn(failsOver(/Kubernetes' data$/), thenSees(moving, 'cancelled'))(stage);
  }),
]);
feature('brief-cut-compacts', 'a primary dies right after writing behind a cut link', MODES, [
  storeOption,
  withWatchers(async (stage, moving) => {
    await inTurn(cutPeerPorts, wait(2), put('primary', 'svc/lost'))(stage);
    await moving.sees('a,lost');
    await inTurn(kill('primary'), firewall(), predicts('cut-off'))(stage);
    await inTurn(failsOver(/kept serving/), thenSees(moving, 'cancelled'))(stage);
  }),
]);
feature('known-loss-compacts', 'a cut-off primary is ahead of the standby', MODES, [
  storeOption,
  withWatchers(async (stage, moving) => {
    await inTurn(cutPeerPorts, put('primary', 'svc/lost'), wait(15))(stage);
    await inTurn(failsOver(/writes that the standby lacks/), thenSees(moving, 'cancelled'))(stage);
    await firewall()(stage);
  }),
]);
feature('frozen-service-compacts', 'the service was frozen when the primary was lost', ALL, [
  storeOption,
  withWatchers(async (stage, moving) => {
    const service = processOf(stage);
    await inTurn(freeze(service), wait(10), kill('primary'), thaw(service))(stage);
    await inTurn(predicts('unwatched'), failsOver(/not been running/))(stage);
    await thenSees(moving, 'cancelled')(stage);
  }),
]);
feature('kit-compacts', '--standby-only does not take skip-compaction from a file', MODES, [
  storeOption,
  withWatchers(async (stage, moving) => {
    await inTurn(powerOff, put('primary', 'svc/lost'), kill('primary'))(stage);
    await whileKilled(failsOver(/not been running/, STANDBY_ONLY))(stage);
    await thenSees(moving, 'cancelled')(stage);
  }),
]);
feature(
  'compaction-names-tenants',
  'the warning says that the compaction goes beyond the prefix',
  ['mirror', 'watch'],
  [
    storeOption,
    quiet,
    powerOff,
    kill('primary'),
    whileKilled(failsOver(/other tenants/, STANDBY_ONLY)),
    startAll,
  ],
  { hasPrefix: true },
);

feature(
  'watch-of-lost-write',
  'a watcher that saw a lost write continues after a failover without the service',
  ['mirror'],
  [
    withWatchers(async (stage, moving, nearby) => {
      await inTurn(powerOff, put('primary', 'x'), put('primary', 'svc/lost'))(stage);
      await moving.sees('a,lost');
      await inTurn(
        kill('primary'),
        whileStopped(promotes(`${STANDBY_ONLY} ${SKIP}`)),
        put('primary', 'svc/b'),
      )(stage);
      moving.moveToPrimary();
      await moving.sees('a,b,lost');
      await nearby.sees('a,b');
    }),
  ],
);
feature(
  'watches-through-rehearsal',
  'watches continue through a failover during a rehearsal',
  ['mirror'],
  [
    withWatchers(async (stage, moving, nearby) => {
      await must(`rehearse ${SKIP}`)(stage);
      const late = new Watcher(stage, 'standby', 'test/');
      await put('standby', 'test/a')(stage);
      await late.sees('a');
      await inTurn(put('primary', 'svc/b'), wait(2), kill('primary'))(stage);
      await promotes(`${FAILOVER} ${SKIP}`)(stage);
      moving.moveToPrimary();
      await inTurn(put('primary', 'svc/c'), put('primary', 'test/b'))(stage);
      for (const watcher of [moving, nearby]) await watcher.sees('a,b,c');
      await late.sees('b');
    }),
  ],
);

/** Starts a promotion, and cuts the power once the status shows that a step is in progress. */
const powerOffAt = (step: PromotionStatus['step'], line: Line): Action =>
  inTurn(
    begin(line),
    untilStatus(({ promotion }) => promotion?.step === step, 's0', 100),
    powerOff,
  );

feature(
  'idle-watch-at-mirror-ahead',
  'an idle watcher moves to a mirror that is ahead, whose promotion was killed',
  ['mirror'],
  [
    withWatchers(async (stage, moving, nearby) => {
      await inTurn(
        whileStopped(
          churn('standby', revisionAt(stage, 'primary') + 5, `${CHECKPOINT_PREFIX}ahead`),
          option('skip-compaction', true),
        ),
        untilReplicating,
        put('primary', 'x'),
        compact('primary'),
      )(stage);
      const { compacted } = storeAt(stage, 'standby');
      await inTurn(
        until(() => storeAt(stage, 'standby').compacted > compacted),
        kill('primary'),
        powerOffAt('raising the revision', `${FAILOVER} --bump-revision=3000 --bump-limit=600`),
        whileStopped(async () =>
          assert.doesNotMatch(JSON.stringify(await promotes(FAILOVER)(stage)), /compacted beyond/),
        ),
        put('primary', 'svc/b'),
      )(stage);
      moving.moveToPrimary();
      for (const watcher of [moving, nearby]) await watcher.sees('a,b');
    }),
  ],
);

const ACCEPT_FROZEN = '--accept-frozen-watchers';
const WATCHERS_MISS_CHANGES = /silently misses changes/;

feature(
  'watches-after-undo',
  "a replica's rehearsal and its undo freeze watchers only if that is accepted",
  ['replica'],
  [
    withWatchers(async (stage, _, nearby) => {
      await inTurn(
        fails(`rehearse --dry-run ${SKIP}`, EXIT_REFUSED, ACCEPT_FROZEN),
        fails(`rehearse --yes ${SKIP}`, EXIT_REFUSED, ACCEPT_FROZEN),
        must(`rehearse ${SKIP} ${ACCEPT_FROZEN}`),
        put('standby', 'svc/test'),
      )(stage);
      await nearby.sees('a,test');
      await fails(UNDO, EXIT_REFUSED, ACCEPT_FROZEN)(stage);
      await run(serviceOf(stage), `${UNDO} ${ACCEPT_FROZEN}`, 0, WATCHERS_MISS_CHANGES);
      await catchesUp(stage);
      const restarted = new Watcher(stage, 'standby');
      await put('primary', 'svc/b')(stage);
      await restarted.sees('b');
      await nearby.sees('a,test');
    }),
  ],
);
feature(
  'repeated-promotion-restarts',
  "a mirror's repeated promotion, and its undo, name the restarts",
  ['watch'],
  [
    quiet,
    putLeased('primary', 'jobs/1f', 30, 0x1fn),
    untilEqual,
    powerOffAt('settling leases', `${FAILOVER} ${SKIP} --lease-grace=15`),
    whileStopped(async stage => {
      const report = await promotes(`${FAILOVER} --lease-grace=0`)(stage);
      assert.deepEqual(report.options, ['--lease-grace=15', SKIP]);
      assert(report.restarts?.some(({ kind }) => kind === 'locks'));
      assert(!report.warnings.some(({ kind }) => kind === 'possible-loss'));
      await run(serviceOf(stage), `${UNDO} --dry-run`, 0, WATCHERS_MISS_CHANGES);
    }),
  ],
);

feature(
  'kubernetes-in-backlog',
  "Kubernetes' data is also found in a stopped mirror's backlog",
  ['watch'],
  [
    quiet,
    whileStopped(
      outgrowLog,
      put('primary', '/registry/namespaces/default'),
      fails(`${FAILOVER} ${SKIP}`, EXIT_REFUSED, /--skip-compaction=false/),
    ),
  ],
);

/** The site loses its link, and then its power, so the service cannot tell that from a clean loss. */
const loseUnnoticed = (watcher: Watcher, view: string, ...writes: Action[]): Action =>
  inTurn(
    firewall([TO_LEARNER, 'timeout'], [/^a\d:/, 'timeout']),
    ...writes,
    () => watcher.sees(view),
    kill('primary'),
    firewall(),
    failsOver(undefined),
  );

const untilWatchersAre = (state: string): Action =>
  untilStatus(({ old_source }) => old_source?.watchers === state);

const versionsAt = (stage: Stage): string[] =>
  keysAt(stage, 'b')
    .filter(({ key }) => key.startsWith('svc/'))
    .map(({ key, value, version }) => `${key}=${value}#${version}`);

/** Loses a delete of `svc/a` and an update of `svc/c`, which a client then writes at the new primary. */
const withCorrection = (script: (stage: Stage, versions: string[]) => Promise<void>): Action =>
  withWatchers(async (stage, moving) => {
    await inTurn(put('primary', 'svc/c'), put('primary', 'svc/d'), untilEqual, wait(10))(stage);
    const lost = [remove('primary', 'svc/a'), put('primary', 'svc/c', 'lost')];
    await loseUnnoticed(moving, 'c,d', ...lost)(stage);
    await inTurn(put('primary', 'svc/c', 'new'), put('primary', 'svc/b'))(stage);
    moving.moveToPrimary();
    const [before, ...others] = versionsAt(stage);
    const version = Number(before?.split('#')[1]);
    await inTurn(start('a'), untilWatchersAre('corrected'))(stage);
    await moving.sees('a,b,c,d');
    const versions = [`svc/a=1#${version + 1}`, ...others];
    assert.deepEqual(versionsAt(stage), versions);
    await script(stage, versions);
  });

feature(
  'watchers-corrected',
  "watchers are corrected once when the old primary returns, and that is no client's write",
  [...ALL, ...HA_MODES],
  [
    storeOption,
    withCorrection(async (stage, versions) => {
      await inTurn(reboot, untilWatchersAre('corrected'))(stage);
      assert.deepEqual(versionsAt(stage), versions);
      await inTurn(compact('a'), compact('b'), untilFailbackIsDue)(stage);
      const { written_by_both } = await failBack(serviceOf(stage));
      assert.deepEqual(
        written_by_both?.keys.map(({ key }) => key),
        ['svc/c'],
      );
    }),
  ],
);
feature('corrections-undone', "an undo does not save corrections as clients' writes", MODES, [
  storeOption,
  withCorrection(async stage => {
    const service = serviceOf(stage);
    const { saved } = await json(service, [UNDO, '--cluster-id=<b>', ACCEPT_FROZEN]);
    const changes = changesIn(service, saved.folder).filter(each => each.startsWith('svc/'));
    assert.deepEqual(changes, ['svc/c=new', 'svc/b=1']);
    await clientsMoveTo('a')(stage);
  }),
]);
feature('lost-create-stays-lost', 'a correction creates no key, and the status says so', MODES, [
  storeOption,
  withWatchers(async (stage, moving) => {
    await loseUnnoticed(moving, 'a,lost', put('primary', 'svc/lost'))(stage);
    const revision = revisionAt(stage, 'b');
    await inTurn(start('a'), untilWatchersAre('incomplete'))(stage);
    assert.equal(revisionAt(stage, 'b'), revision);
    await put('b', 'svc/b')(stage);
    const { verdict } = await untilStatus(
      ({ old_source }) => old_source?.write_fence?.state === 'raised',
    )(stage);
    assert.equal(verdict?.state, 'warning');
    assert.match(verdict.text, /watchers may keep a lost write/);
    await untilFailbackIsDue(stage);
  }),
]);
