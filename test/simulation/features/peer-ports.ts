import assert from 'node:assert/strict';
import type { Failure } from '../machine/network.ts';
import { type Action, inTurn } from '../world/actions.ts';
import { DATA_DIR } from '../world/setup.ts';
import { feature } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { revisionAt } from './steps/clusters.ts';
import { EXIT_REFUSED, FAILOVER, json, must, run, spawn } from './steps/commands.ts';
import { until } from './steps/flow.ts';
import { churn } from './steps/keys.ts';
import { serviceOf, whileStopped } from './steps/machines.ts';
import { firewall, TO_LEARNER, TO_PEER_PORT } from './steps/network.ts';
import { kill, killActive, startAll } from './steps/power.ts';
import { promotes } from './steps/promotions.ts';
import { statusOf, untilStatus } from './steps/status.ts';

/* A firewall blocks only the primary's peer ports, so its clients keep writing. */

/** More than the margin that a promotion adds to the last revision that it has replicated. */
const MISSED = 1_500;
const cutPeerPorts = (failure: Failure): Action =>
  inTurn(firewall([TO_LEARNER, 'refusal'], [TO_PEER_PORT, failure]), churn('primary', MISSED));

/** @param wrongAdvice what the overview says only about a primary that is lost */
const showsServingPrimary =
  (wrongAdvice = /--accept-loss|not responding/): Action =>
  async stage => {
    const revision = revisionAt(stage, 'primary');
    await untilStatus(
      ({ source_serving, verdict }) =>
        source_serving?.revision === revision && /serves clients/.test(JSON.stringify(verdict)),
    )(stage);
    const overview = (await statusOf(stage)).overview;
    assert.deepEqual(
      overview?.source.members.map(({ state }) => state),
      ['up'],
    );
    assert.doesNotMatch(JSON.stringify(overview), wrongAdvice);
  };
const planNamesPrimary: Action = async stage => {
  const { warnings } = await json(serviceOf(stage), `${FAILOVER} --dry-run`);
  assert.match(
    JSON.stringify(warnings),
    new RegExp(`1,500 revisions ahead|at revision ${revisionAt(stage, 'primary')}`),
  );
};
const failoverCountsMissedWrites: Action = async stage => {
  const highest = revisionAt(stage, 'primary');
  const { complete, revision, highest_revision, destination_revision, warnings } =
    await promotes(FAILOVER)(stage);
  assert.deepEqual([complete, revision, highest_revision], [false, highest - MISSED, highest]);
  assert(Math.min(Number(destination_revision), revisionAt(stage, 'primary')) > highest);
  assert.match(warnings.find(({ kind }) => kind === 'known-loss')?.text ?? '', /\b1,?500\b/);
};
const noticesOldPrimaryPassing = inTurn(
  untilStatus(
    ({ old_source }) =>
      old_source?.revision !== undefined && old_source.passed_revision === undefined,
  ),
  stage =>
    churn('standby', revisionAt(stage, 'primary') - revisionAt(stage, 'standby') + 100)(stage),
  untilStatus(
    ({ old_source, verdict }) =>
      old_source?.passed_revision !== undefined &&
      `${verdict?.text} ${verdict?.detail}`.includes(`${old_source.passed_revision}`),
  ),
);

feature(
  'peer-ports-cut',
  'the status and a failover use the revision at the client port',
  ['replica'],
  [
    quiet,
    cutPeerPorts('timeout'),
    showsServingPrimary(),
    planNamesPrimary,
    failoverCountsMissedWrites,
    noticesOldPrimaryPassing,
    async stage =>
      assert.match(
        (await run(serviceOf(stage), 'failback --dry-run', EXIT_REFUSED)).stderr,
        /REFUSED: .* at its peer/,
      ),
    firewall(),
  ],
);
feature(
  'peer-ports-cut-in-rehearsal',
  'the revision at the client port also counts during a rehearsal',
  ['mirror'],
  [
    quiet,
    must('rehearse'),
    cutPeerPorts('timeout'),
    showsServingPrimary(),
    planNamesPrimary,
    failoverCountsMissedWrites,
    noticesOldPrimaryPassing,
    firewall(),
  ],
);
feature(
  'restart-with-peer-ports-cut',
  'a failover passes the primary after a restart during the cut',
  ['replica'],
  [
    quiet,
    whileStopped(cutPeerPorts('refusal')),
    showsServingPrimary(/If the primary is lost/),
    async stage => {
      const { running } = serviceOf(stage);
      const { stdout } = await spawn(serviceOf(stage), 'preflight').ended;
      assert.match(stdout, /SOURCE_UNREACHABLE/);
      assert.doesNotMatch(stdout, /DEST_NOT_EMPTY/);
      // It must not take the ports on which the service is about to listen.
      assert.match(stdout, /`run` is running: check the streams/);
      assert(running?.isUp);
      const { destination_revision = 0 } = await promotes(FAILOVER)(stage);
      assert(destination_revision > revisionAt(stage, 'standby'));
    },
    firewall(),
  ],
);

const untilRevisionIsStored = until(stage =>
  stage.world.services.every(
    ({ disk }) =>
      JSON.parse(disk.text(`${DATA_DIR}/seen-revision.json`) ?? '{}').revision ===
      revisionAt(stage, 'primary'),
  ),
);
const losePrimaryInCut = inTurn(
  quiet,
  cutPeerPorts('timeout'),
  untilRevisionIsStored,
  kill('primary'),
);

feature(
  'primary-lost-with-peer-ports-cut',
  'the revision at the client port counts after the primary has died',
  ['replica'],
  [losePrimaryInCut, planNamesPrimary, failoverCountsMissedWrites, firewall(), startAll],
);
feature(
  'takeover-with-peer-ports-cut',
  'the revision at the client port also counts after a takeover',
  ['mirror-ha'],
  [
    losePrimaryInCut,
    killActive,
    untilStatus(({ overview }) => overview?.standby_data.as_of !== undefined),
    failoverCountsMissedWrites,
    firewall(),
    startAll,
  ],
);
