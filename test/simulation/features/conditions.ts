import assert from 'node:assert/strict';
import type { Condition, ConditionName, Status } from '../../../src/server/status/status.ts';
import { type Action, writing } from '../world/actions.ts';
import { feature, HA_MODES, MODES } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { found, withRelease } from './steps/clusters.ts';
import { given, times, wait } from './steps/flow.ts';
import { churn, clientAt, put, remove } from './steps/keys.ts';
import { grant } from './steps/leases.ts';
import { type Machine, restartWith } from './steps/machines.ts';
import { firewall } from './steps/network.ts';
import { freeze, thaw } from './steps/power.ts';
import { instancesOf, isGood, statusOf, untilGood, untilStatus } from './steps/status.ts';

/* Each script causes the fault that a condition of the verdict stands for. */

const conditionIn = ({ conditions }: Status, name: ConditionName): Condition | undefined =>
  conditions?.find(each => each.name === name);

/** Waits until the condition has this state and evidence. The verdict must not be good then. */
const untilCondition =
  (name: ConditionName, state: Condition['state'], evidence: RegExp, machine?: Machine): Action =>
  async stage => {
    const isReached = (status: Status): boolean => {
      const condition = conditionIn(status, name);
      return condition?.state === state && evidence.test(condition.evidence);
    };
    assert(!isGood(await untilStatus(isReached, machine)(stage)));
  };

feature('frozen-primary', 'a frozen primary is noticed, and the lag is then unknown', MODES, [
  quiet,
  untilGood,
  freeze('primary'),
  untilCondition('source', 'unmet', /not responding/),
  untilCondition('lag', 'unknown', /cannot be measured/),
  thaw('primary'),
]);

feature(
  'frozen-idle-standby',
  'the first verdict after an idle standby has frozen is not good',
  MODES,
  [
    quiet,
    untilGood,
    freeze('standby'),
    wait(2),
    async stage => {
      const status = await statusOf(stage);
      assert.notEqual(conditionIn(status, 'destination')?.state, 'met');
      assert(!isGood(status));
    },
    untilCondition('destination', 'unmet', /not accepting writes|would not work|not in sync/),
    thaw('standby'),
  ],
);

feature('growing-backlog', 'writes that wait for the standby count as lag', MODES, [
  untilGood,
  freeze('standby'),
  writing,
  untilCondition('lag', 'unmet', /pending/),
  thaw('standby'),
]);

feature(
  'forwarding-blocked',
  "keepalives of the standby's clients that a firewall stops are reported",
  ['replica'],
  [
    quiet,
    restartWith('forward-writes', true),
    untilGood,
    firewall([/^a\d:2380\/leases/, 'refusal']),
    given(grant('primary', 30), lease => [
      times(10, async stage => void clientAt(stage, 'standby').keepAlive(lease), wait(1)),
    ]),
    untilCondition('forwarding', 'unmet', /keepalives/),
    firewall(),
  ],
);

const KUBERNETES_KEY = '/registry/namespaces/default';

feature(
  'kubernetes-revisions-low',
  "Kubernetes' data at a standby with low revisions is reported",
  ['mirror'],
  [
    quiet,
    put('primary', KUBERNETES_KEY, 'k8s\0'),
    untilStatus(status => conditionIn(status, 'revisions')?.state === 'met'),
    churn('primary', 2_000),
    untilCondition('revisions', 'unmet', /unsafe revisions/),
    remove('primary', KUBERNETES_KEY),
  ],
);

feature('unknown-release', 'an upgrade of the primary to an unknown version is reported', MODES, [
  quiet,
  untilGood,
  // A member announces its version when it connects.
  withRelease('primary', '3.99.0', firewall(), untilCondition('version', 'unmet', /3\.99\.0/)),
  firewall(),
]);

feature(
  'endpoint-of-another-cluster',
  "another cluster among the standby's endpoints is reported before a promotion meets it",
  ['mirror'],
  [
    quiet,
    found('c'),
    restartWith('dest-endpoints', ['http://b1:2379', 'http://c1:2379']),
    untilCondition('promotion', 'unmet', /different clusters/),
    restartWith('dest-endpoints', ['http://b1:2379']),
  ],
);

feature(
  'users-unread',
  "a watch that cannot read the primary's users does not claim to have them",
  ['watch'],
  [
    quiet,
    untilGood,
    firewall([/^a\d:2379.*Auth\/AuthStatus/, 'refusal']),
    untilCondition('auth', 'unknown', /could not be read/),
    firewall(),
    untilGood,
  ],
  { auth: 'from the start' },
);

feature('instances-cut-apart', 'a passive instance that is cut off says so', HA_MODES, [
  quiet,
  untilStatus(status => conditionIn(status, 'takeover')?.state === 'met'),
  given(instancesOf, ([active, passive]) => [
    async ({ world }) => world.network.partition([active], [passive], 20_000),
    untilCondition('takeover', 'unmet', /./, passive),
  ]),
]);
