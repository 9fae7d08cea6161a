// @module-tag ci

import { expect, test } from 'vitest';
import { METRICS } from '../../src/base/metric-names.ts';
import { APPLIES, type PairConfiguration } from '../../src/base/model/configuration.ts';
import { formatStatus } from '../../src/server/status/text/status-text.ts';
import { expectAlerts, parseScrape, type Scrape } from '../deploy/scrape-alerts.ts';
import { atNight } from '../kit/nightly.ts';
import { until } from '../kit/until.ts';
import { type MonitoredPair, startPair } from './monitored-pairs.ts';

/** What each monitoring output reports in one state of one configuration. */
interface Expected {
  readonly readyz: 200 | 503;
  readonly verdict: RegExp;
  readonly advice?: RegExp;
  /** The state of the standby's data, and whether a failover would work. */
  readonly answers: readonly [data: 'good' | 'warning', failover: 'yes' | 'no'];
  /** Matched against the output of `etcd-syncer status --verbose`. */
  readonly text: RegExp;
  /** Matched against /status, which the status page also reads. */
  readonly status: object;
  readonly metrics: Readonly<Record<string, number>>;
  /** Text that the log must contain. */
  readonly logged?: string;
  readonly alerts: readonly string[];
  /** Alerts that may match, but only after the state has lasted for some time. */
  readonly laterAlerts?: readonly string[];
}

interface State {
  readonly name: string;
  /** Moves the pair from the previous state to this one. */
  readonly enter: (pair: MonitoredPair) => Promise<void>;
  /** Returns undefined if the state does not exist in that configuration. */
  readonly expected: (configuration: PairConfiguration) => Expected | undefined;
}

/**
 * What must not appear in any state: figures that do not apply, and words for components that the
 * configuration lacks.
 */
const ABSENT: Readonly<Record<PairConfiguration, { figures: readonly string[]; words: RegExp }>> = {
  raft: { figures: [], words: /ZooKeeper|--standby/ },
  watch: { figures: [], words: /peer URL|peer cert|--source-peers|msgapp|seat|learner|ZooKeeper/ },
  zookeeper: {
    figures: ['positions.durable'],
    words: /peer URL|peer cert|--source-peers|msgapp|seat|learner|=SOURCE|revision|^durable/m,
  },
  replica: {
    figures: [
      'positions.resolved',
      'positions.checkpoint',
      'destination.batches',
      'destination.operations',
      'destination.guard_failures',
      'destination.retries',
    ],
    words: /--dest-endpoints|^(checkpoint|resolved|batches)/m,
  },
};

/** The advice explains how to check the source, then how to fail over. */
const DEAD_SOURCE_ADVICE: Readonly<Record<PairConfiguration, RegExp>> = {
  raft: /endpoint status.*promote --accept-loss --dry-run/,
  watch: /--endpoints=\S*127\.0\.0\.1\S* endpoint health.*promote --accept-loss --dry-run/,
  zookeeper: /echo srvr.*promote --accept-loss --dry-run/,
  replica: /endpoint status.*promote --accept-loss --dry-run/,
};

/** Alerts that depend on the load of the test machine. */
const MACHINE_LOAD_ALERTS = ['EtcdSyncerSlowDisk', 'EtcdSyncerEventLoopStall'];
const LOG_ALERTS = ['EtcdSyncerLogFull', 'EtcdSyncerLogGrowing'];
const BACKLOG_ALERTS = ['EtcdSyncerStalled', 'EtcdSyncerLagging', 'EtcdSyncerNotReplicating'];

const HEALTHY: Expected = {
  readyz: 200,
  verdict: /^The standby is keeping up with the primary$/,
  answers: ['good', 'yes'],
  text: /^lag +0 entries/m,
  status: { verdict: { state: 'good' }, source: { connected: true }, log_full: false },
  metrics: { source_connected: 1, log_full: 0, lag_entries: 0 },
  alerts: [],
};

const STATES: readonly State[] = [
  {
    name: 'healthy',
    enter: async pair => {
      pair.syncer.start();
      await pair.syncer.caughtUp();
      await until(async () => {
        await pair.write();
        const { throughput } = await pair.syncer.status();
        return Object.values(throughput).every(rate => rate > 0);
      }, 'throughput');
    },
    expected: configuration =>
      configuration === 'zookeeper'
        ? HEALTHY
        : {
            ...HEALTHY,
            text: /^confirmed .*primary's revision [1-9].*^leases +1$/ms,
            metrics: { ...HEALTHY.metrics, leases: 1 },
          },
  },
  {
    name: 'destination dead',
    enter: async pair => {
      for (const member of pair.destinationMembers) await member.stop('SIGKILL');
      await pair.write();
    },
    expected: configuration => {
      const common = {
        readyz: 503,
        answers: ['warning', 'no'],
        text: /NOT accepting writes/,
        status: { verdict: { state: 'bad', side: 'destination' }, destination: { blocked: true } },
      } as const;
      return configuration === 'replica'
        ? {
            ...common,
            verdict: /^The standby has no quorum: too few members are connected$/,
            advice: /reach etcd-syncer's peer ports/,
            // Stalls in mirror mode are tested in mirror/source-api/contract.etcd.test.ts.
            metrics: { replica_members_absent: 1, 'phase{phase="stalled"}': 1 },
            logged: 'REPLICATION_STALLED',
            alerts: ['EtcdSyncerMemberAbsent', 'EtcdSyncerStalled', 'EtcdSyncerNotReplicating'],
            laterAlerts: ['EtcdSyncerLagging'],
          }
        : {
            ...common,
            verdict: /^The standby is not accepting writes$/,
            advice: /`etcdctl --endpoints=\S*127\.0\.0\.1:\d+\S* endpoint (health|status)`/,
            metrics: { source_connected: 1, log_full: 0 },
            alerts: ['EtcdSyncerDestinationRetries'],
            laterAlerts: BACKLOG_ALERTS,
          };
    },
  },
  {
    name: 'log full',
    enter: async pair => {
      for (let i = 0; i < 6; i += 1) await pair.write(300_000);
    },
    // The ZooKeeper source has no local log, and its in-memory queue holds 64 MiB. See link.test.ts
    // and verdict.test.ts.
    expected: configuration =>
      configuration === 'zookeeper'
        ? undefined
        : {
            readyz: 503,
            verdict: /the local log is full/,
            advice: /--log-max-size/,
            answers: ['warning', 'no'],
            text: /^log +FULL/m,
            status: { verdict: { state: 'bad', code: 'LOG_FULL' }, log_full: true },
            metrics: { source_connected: 1, log_full: 1 },
            logged: 'LOG_FULL',
            alerts: [
              ...LOG_ALERTS,
              ...(configuration === 'replica' ? ['EtcdSyncerMemberAbsent'] : []),
            ],
            laterAlerts: [...BACKLOG_ALERTS, 'EtcdSyncerDestinationRetries'],
          },
  },
  {
    name: 'recovered',
    enter: async pair => {
      for (const member of pair.destinationMembers) member.start();
      // The lag can briefly be 0 while changes that the full log rejected are still at the source.
      const revision = await pair.write();
      await pair.syncer.until(({ positions }) => positions.source_revision >= revision);
    },
    // The counters behind these alerts have increased since the previous scrape.
    expected: () => ({
      ...HEALTHY,
      laterAlerts: [...LOG_ALERTS, 'EtcdSyncerDestinationRetries'],
    }),
  },
  {
    name: 'source dead',
    enter: async pair => {
      for (const server of pair.sourceServers) await server.stop('SIGKILL');
    },
    expected: configuration => ({
      // Only in replica mode does the standby stop serving without its source.
      readyz: configuration === 'replica' ? 503 : 200,
      verdict: /^No primary member is responding/,
      advice: DEAD_SOURCE_ADVICE[configuration],
      answers: ['warning', 'yes'],
      text: /^lag +unknown$/m,
      status: {
        verdict: { state: 'bad', side: 'source' },
        source: { connected: false },
      },
      metrics: { source_connected: 0, log_full: 0 },
      alerts: ['EtcdSyncerNoSourceStream'],
      // A log whose entries are all confirmed is trimmed only after it has dropped one more append.
      laterAlerts: LOG_ALERTS,
    }),
  },
];

async function expectOutputs(
  { syncer }: MonitoredPair,
  configuration: PairConfiguration,
  expected: Expected,
): Promise<Scrape> {
  const status = await syncer.status();
  expect(status.verdict?.text).toMatch(expected.verdict);
  expect(status.verdict?.action ?? '').toMatch(expected.advice ?? /^$/);
  expect(status).toMatchObject(expected.status);
  expect(status.overview).toMatchObject({
    primary: { cluster: 'source' },
    standby_data: { state: expected.answers[0], as_of: expect.any(String) },
    failover: { answer: expected.answers[1] },
  });
  const isReplica = configuration === 'replica';
  expect(status.mode).toBe(isReplica ? 'replica' : 'mirror');
  expect(status.source.kind).toBe(isReplica ? 'raft' : configuration);
  for (const figure of ABSENT[configuration].figures) expect(status).not.toHaveProperty(figure);
  expect(formatStatus(status)).toMatch(expected.text);
  expect(formatStatus(status)).not.toMatch(ABSENT[configuration].words);
  expect(await syncer.code('/readyz')).toBe(expected.readyz);
  expect(syncer.output).toContain(expected.logged ?? 'caught up');

  const text = await syncer.get('/metrics');
  const scrape = parseScrape(text);
  for (const [name, value] of Object.entries(expected.metrics)) {
    expect(scrape.get(`etcd_syncer_${name}`), name).toBe(value);
  }
  expect(scrape.get('etcd_syncer_peer_received_bytes_total')).toBeGreaterThan(0);
  for (const [name, { appliesTo }] of Object.entries(METRICS)) {
    expect(text.includes(`# TYPE ${name} `), name).toBe(appliesTo.includes(configuration));
  }
  return scrape;
}

/** Takes a pair through every state that applies to it, and returns each state's scrape. */
async function visitStates(configuration: PairConfiguration) {
  await using pair = await startPair(configuration);
  const visited = [];
  for (const state of STATES) {
    const expected = state.expected(configuration);
    if (expected === undefined) continue;
    await state.enter(pair);
    let scrape: Scrape = new Map();
    await until(async () => {
      scrape = await expectOutputs(pair, configuration, expected);
      return true;
    }, `the monitoring outputs to report "${state.name}"`);
    visited.push({ expected, scrape });
  }
  return visited;
}

for (const configuration of atNight('variant', APPLIES.pair) ?? (['raft', 'replica'] as const)) {
  const tags = configuration === 'zookeeper' ? ['zookeeper'] : [];
  let visit: ReturnType<typeof visitStates> | undefined;
  const visitOnce = () => (visit ??= visitStates(configuration));

  test.concurrent(`monitoring reports each state: ${configuration}`, { tags }, async () => {
    expect(await visitOnce()).not.toEqual([]);
  });

  test.concurrent(`each state fires its alerts: ${configuration}`, {
    tags: [...tags, 'promtool'],
  }, async () => {
    let before: Scrape | undefined;
    for (const { expected, scrape } of await visitOnce()) {
      const optionalAlerts = [...MACHINE_LOAD_ALERTS, ...(expected.laterAlerts ?? [])];
      // It yields to the alerts that are firing, which a single expression does not know.
      if (expected.alerts.length > 0) optionalAlerts.push('EtcdSyncerConditionUnmet');
      await expectAlerts([before ?? scrape, scrape], expected.alerts, optionalAlerts);
      before = scrape;
    }
  });
}
