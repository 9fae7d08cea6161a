import { CertificateFolder } from '../../kit/certs.ts';
import { createEtcdPki } from '../../kit/etcd-pki.ts';
import { snapshotsSent, switchOver, untilAllEqual, untilSwitchable } from '../../kit/switchover.ts';
import { type Drill, median, spread } from '../findings.ts';
import { Clients, missingClientTools } from './clients.ts';
import { standbyEndpoints, startPair } from './deployment.ts';
import { ageSource, progress, releaseLocks, type Scenario, seedStandby } from './steps.ts';
import { validate } from './validate.ts';

const MAX_MEDIAN_PAUSE_MS = 1_000;
/** After a longer pause, the drill prints what etcd-syncer logged meanwhile. */
const EXPLAINED_PAUSE_MS = 5_000;

/** Each is named after the cluster at which its holder stays. */
const HELD_LOCKS = ['source-lock', 'standby-lock'] as const;

/** No client moves, so each is at the source after every second switchover. */
export const switchover: Drill = {
  name: 'switchover',
  about: "switchovers back and forth under etcd's validators, with TLS, auth and locks",
  missingTools: missingClientTools,
  async run(options, findings) {
    await using clients = await Clients.start();
    using folder = new CertificateFolder();
    const pki = await createEtcdPki(folder, 'both');
    await clients.send('use-tls', pki.healthcheckClient);
    await using pair = await startPair(options, pki);
    const scenario = { pair, clients, findings, heldLocks: HELD_LOCKS, formerLeaderDirs: [] };
    try {
      await ageSource(scenario);
      await seedStandby(scenario);
      await clients.send('hold-lock', { endpoints: standbyEndpoints(pair), lock: HELD_LOCKS[1] });
      await switchBackAndForth(scenario, options.switchovers);
      await releaseLocks(scenario);
      console.error('  validate');
      // The first source has never received a snapshot, so its log has the whole history.
      const firstMembers = [...pair.source.members.slice(0, 1), ...pair.members.slice(0, 1)];
      const dataDirs = firstMembers.map(({ dataDir }) => dataDir);
      await validate(scenario, { dataDirs, hasStaleRead: false, roleChanges: options.switchovers });
      await untilAllEqual(pair);
      findings.check('hashes of all six members', true, 'equal');
    } catch (error) {
      console.error(`the end of etcd-syncer's log:\n${pair.syncer.output.slice(-4_000)}`);
      throw error;
    }
    if (!findings.passed) console.error(clients.log);
  },
};

async function switchBackAndForth(scenario: Scenario, count: number): Promise<void> {
  const { pair, clients, findings } = scenario;
  const endpoints = [...pair.source.endpoints, ...standbyEndpoints(pair)];
  await clients.send('measure-pauses', { endpoints });
  await untilSwitchable(pair);
  const seeded = snapshotsSent(pair);
  const startedAt = new Date().toISOString();
  const pauses: number[] = [];
  for (let i = 1; i <= count; i += 1) {
    // Discards the pauses between two switchovers.
    await clients.send('longest-pause', {});
    const logged = pair.syncer.output.length;
    await switchOver(pair);
    await progress(scenario);
    const pauseMs = await clients.send('longest-pause', {});
    pauses.push(pauseMs);
    console.error(`  switchover ${i} of ${count}: longest write pause ${pauseMs} ms`);
    if (pauseMs > EXPLAINED_PAUSE_MS) console.error(pair.syncer.output.slice(logged));
  }
  await clients.send('stop-measuring', {});
  findings.figure('longest write pause of each switchover in ms', pauses.join(', '));
  findings.check(
    `their median is below ${MAX_MEDIAN_PAUSE_MS} ms`,
    median(pauses) < MAX_MEDIAN_PAUSE_MS,
    spread(pauses),
  );
  const snapshots = snapshotsSent(pair) - seeded;
  findings.check('snapshots sent after seeding', snapshots === 0, snapshots);
  const errors = (await pair.syncer.status()).last_errors.filter(({ at }) => at >= startedAt);
  findings.none(
    'errors in /status',
    errors.map(({ code, message }) => `${code}: ${message}`),
  );
}
