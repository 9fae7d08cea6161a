// The manual's procedures, run with helm and kubectl.
import { setTimeout as sleep } from 'node:timers/promises';
import type { PromotionStatus } from '../../../src/promotion/types.ts';
import { CommandError } from '../../kit/run-command.ts';
import type { Results } from '../control-plane/checks.ts';
import { converge, differences } from '../control-plane/compare.ts';
import { type EtcdSet, PREFIX } from './etcd-set.ts';
import type { Namespace } from './namespace.ts';
import { type Build, PODS, type Release, SELECTOR } from './release.ts';
import { program } from './tools.ts';

const WRITE_PAUSE_MS = 500;
const PEER_PORT = 2390;
const HTTP_PORT = 9380;

export interface Pair {
  readonly mode: 'mirror' | 'replica';
  readonly namespace: Namespace;
  readonly release: Release;
  /** The two clusters by their roles, which a failback swaps. */
  primary: EtcdSet;
  standby: EtcdSet;
  readonly current: Build;
  readonly previous: Build;
}

export type Step = (pair: Pair, results: Results) => Promise<void>;

export const install: Step = async (pair, results) => {
  const notes = await installBuild(pair, pair.current, results);
  const commands = notes.match(/(?<=^ +kubectl ).* exec .* (status|preflight|check)$/gm) ?? [];
  for (const command of commands)
    await pair.namespace.cluster.machine.run([program('kubectl'), ...command.split(' ')]);
  results.check("the notes' commands succeed", commands.length === 3, commands.length);
  const preflight = await pair.release.exec(PODS[0], 'preflight');
  results.none('warnings of preflight', preflight.match(/^WARNING .*/gm) ?? []);
  await checkAddressFamilies(pair, results);
};

export const installPrevious: Step = async (pair, results) => {
  await installBuild(pair, pair.previous, results);
};

export const upgrade: Step = async (pair, results) => {
  const { release, current } = pair;
  await whileWriting(pair, results, async () => {
    await release.upgrade(current, `image.repository=${current.repository}`);
    await release.settle();
  });
  await checkCommit(pair, current, results);
};

export const deletedPod: Step = async (pair, results) => {
  const { release } = pair;
  const { active } = await release.settle();
  await whileWriting(pair, results, async () => {
    await release.replace(active);
    const after = await release.settle();
    results.check('the other pod has taken over', after.active !== active, after.active);
  });
};

export const rehearsal: Step = async (pair, results) => {
  const { release, standby } = pair;
  const { active, passive } = await release.settle();
  await whileWriting(pair, results, async () => {
    await release.exec(passive, 'rehearse', '--yes');
    await standby.etcdctl('put', `${PREFIX}rehearsed`, 'to be discarded');
    // A rehearsal must neither end with a pod, nor hold up a rolling update.
    await release.replace(active);
    await standby.etcdctl('put', `${PREFIX}rehearsed`, 'still writable');
    await release.exec(passive, 'promote', '--undo', '--yes');
    await release.exec(passive, 'rehearse', '--confirm-cleanup', '--yes');
    await release.settle();
  });
};

export const failover: Step = async (pair, results) => {
  const { release, primary, standby } = pair;
  const { active } = await release.settle();
  const before = await primary.keys();
  await primary.lose();
  const dryRun = await release.exec(PODS[0], 'promote', '--accept-loss', '--dry-run');
  results.none('problems of the standby in the dry run', dryRun.match(/STANDBY_\w+/g) ?? []);
  await release.exec(PODS[0], 'promote', '--accept-loss', '--yes');
  results.none('differences from the lost source', differences(await standby.keys(), before));
  await standby.etcdctl('put', `${PREFIX}promoted`, 'to be kept');
  // A new pod has to find out about the promotion without the source, and become ready.
  await release.replace(active);
};

export const failback: Step = async (pair, results) => {
  const { release, primary, standby } = pair;
  await primary.bringBack();
  [pair.primary, pair.standby] = [standby, primary];
  await whileWriting(pair, results, async () => {
    await release.exec(PODS[0], 'failback', '--dry-run');
    await release.exec(PODS[0], 'failback', '--yes');
    await release.settle();
  });
  await release.exec(PODS[0], 'check');
};

export const undo: Step = async (pair, results) => {
  const { release, primary } = pair;
  const before = await primary.keys();
  const { header } = JSON.parse(await primary.etcdctl('del', '--prefix', PREFIX, '-w', 'json'));
  const { passive } = await release.settle();
  const listed = await release.exec(passive, 'history', '--deletes');
  const revision = `revision ${header.revision}`;
  results.check('the history lists the deletion', listed.includes(revision), revision);
  await release.exec(passive, 'undo', `--revisions=${header.revision}`, '--apply');
  results.none('differences from before the deletion', differences(await primary.keys(), before));
  await checkStandby(pair, results);
};

export const maintenance: Step = async (pair, results) => {
  const { mode, namespace, release, current } = pair;
  await whileWriting(pair, results, async () => {
    await stopService(pair);
    await release.exec(PODS[0], 'preflight');
    await release.upgrade(current, 'maintenance=false');
    // If the rolling update deletes a pod first, kubectl would wait for its successor to go too.
    await namespace.kubectl('delete', 'pods', '--wait=false', `--selector=${SELECTOR}`);
    await release.settle();
  });
  if (mode === 'replica') return;
  // This needs a temporary folder, and the pod's /tmp is read-only.
  const file = '/data/now.db';
  const written = await release.exec(PODS[0], 'restore', '--revision=latest', `--out=${file}`);
  const [clusterId] = /(?<=holds cluster )\w+/.exec(written) ?? [];
  await release.exec(PODS[0], 'check', `--snapshot=${file}`, `--cluster-id=${clusterId}`);
};

export const uninstall: Step = async (pair, results) => {
  const { mode, release, primary, standby } = pair;
  await release.settle();
  await stopService(pair);
  if (mode === 'mirror') await release.exec(PODS[0], 'leave');
  else for (const pod of PODS) await release.exec(pod, 'leave', '--release-standby');
  await release.uninstall();
  for (const etcd of [primary, standby]) {
    await etcd.etcdctl('put', `${PREFIX}released`, 'writable');
    const members = (await etcd.etcdctl('member', 'list')).split('\n');
    results.none(
      `etcd-syncer's members in the ${etcd.name}`,
      members.filter(member => member.includes('etcd-syncer')),
    );
  }
};

/** The last resort, with the source lost and the service stopped. It needs a temporary folder. */
export const standbyOnly: Step = async (pair, results) => {
  const { release, primary, standby } = pair;
  const before = await primary.keys();
  await stopService(pair);
  await primary.lose();
  const flags = ['--accept-loss', '--standby-only', '--yes', '--json'];
  const report: PromotionStatus = JSON.parse(await release.exec(PODS[0], 'promote', ...flags));
  const warnings = report.warnings.map(({ text }) => text);
  results.none(
    'warnings about watches',
    warnings.filter(text => text.includes('watches')),
  );
  results.none('differences from the lost source', differences(await standby.keys(), before));
  await standby.etcdctl('put', `${PREFIX}promoted`, 'again');
};

async function stopService({ release, current }: Pair): Promise<void> {
  await release.upgrade(current, 'maintenance=true');
  await release.untilRolledOut();
}

/** The kubelet probes a pod's first address, which is IPv4 here, and IPv6 in some clusters. */
async function checkAddressFamilies({ namespace, release }: Pair, results: Results): Promise<void> {
  const { active } = await release.settle();
  const pod = (await namespace.pods(SELECTOR)).find(({ metadata }) => metadata.name === active);
  const addresses = (pod?.status.podIPs ?? []).map(({ ip }) => ip);
  for (const address of addresses)
    for (const port of [PEER_PORT, HTTP_PORT])
      await namespace.cluster.machine.run(['bash', '-c', `: </dev/tcp/${address}/${port}`]);
  results.check('ports open over IPv4 and IPv6', addresses.length === 2, addresses.join(', '));
}

async function installBuild(pair: Pair, build: Build, results: Results): Promise<string> {
  const { mode, release, primary, standby } = pair;
  await primary.etcdctl('put', `${PREFIX}first`, 'from the snapshot');
  const notes = await whileWriting(pair, results, async () => {
    const notes = await release.install(build, {
      mode,
      source: primary.memberUrls,
      destination: mode === 'replica' ? standby.memberUrls : standby.serviceUrl,
      historyRetention: '24h',
      // The drill's cluster enforces no policy, but the chart asks for one where there is no TLS.
      networkPolicy: { members: [{ podSelector: {} }], gatewayClients: [{ podSelector: {} }] },
    });
    await release.settle();
    return notes;
  });
  await checkCommit(pair, build, results);
  return notes;
}

async function checkCommit({ release }: Pair, { commit }: Build, results: Results): Promise<void> {
  const commits = await Promise.all(PODS.map(async pod => (await release.status(pod)).commit));
  const isRunning = commits.every(each => each === commit);
  results.check("the pods' commit", isRunning, commits.join(', '));
}

/** Writes new keys until `work` has ended. */
export async function writeDuring<T>(
  put: (key: string) => Promise<unknown>,
  work: () => Promise<T>,
): Promise<{ outcome: T; acknowledged: string[]; failures: string[] }> {
  const acknowledged: string[] = [];
  const failures: string[] = [];
  let isDone = false;
  const write = async (): Promise<void> => {
    while (!isDone) {
      const key = `${PREFIX}${Date.now()}`;
      try {
        await put(key);
        acknowledged.push(key);
      } catch (error) {
        if (!(error instanceof CommandError)) throw error;
        failures.push(error.stderr);
      }
      await sleep(WRITE_PAUSE_MS);
    }
  };
  const [outcome] = await Promise.all([work().finally(() => (isDone = true)), write()]);
  return { outcome, acknowledged, failures };
}

/** Writes to the primary during `work`. Then checks that both clusters have every acknowledged write. */
async function whileWriting<T>(pair: Pair, results: Results, work: () => Promise<T>): Promise<T> {
  const put = (key: string): Promise<string> => pair.primary.etcdctl('put', key, key);
  const { outcome, acknowledged, failures } = await writeDuring(put, work);
  await checkStandby(pair, results);
  const stored = await pair.standby.keys();
  const kept = acknowledged.filter(key => key in stored).length;
  const shown = `${kept} of ${acknowledged.length}; ${failures.length} more failed`;
  results.check(
    'acknowledged writes at the standby',
    kept > 0 && kept === acknowledged.length,
    shown,
  );
  return outcome;
}

async function checkStandby({ mode, primary, standby }: Pair, results: Results): Promise<void> {
  const compared = { withRevisions: mode === 'replica' };
  const remaining = await converge(async () =>
    differences(await standby.keys(compared), await primary.keys(compared)),
  );
  results.none('differences between the clusters', remaining);
}
