import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { Pair } from '../kit/pair.ts';
import { type Fields, refusalOf } from './client.ts';
import { Generator } from './generate.ts';
import { PASSWORDS } from './generate-auth.ts';
import { OracleLoad } from './load.ts';
import { differentItems, readVisible, type Side, type Visible } from './visible.ts';

const SYNCER_USER = 'syncer';
const SYNCER_PASSWORD = 'pw-of-the-replicator-5e0b';
const WORKERS = 8;
const SETTLE_MS = 60_000;

export interface EndToEndOptions {
  readonly source: EtcdBinaries;
  readonly destination: EtcdBinaries;
  readonly operations: number;
  readonly seed: number;
  /** Number of times that etcd-syncer is killed during the load. */
  readonly kills: number;
}

export interface EndToEndResult {
  readonly requests: number;
  readonly things: number;
  /** Whether auth was enabled, so that the users' permissions could be compared. */
  readonly isAuthOn: boolean;
  /** Auth changes that etcd-syncer reported it could not replicate. */
  readonly held: readonly string[];
  readonly differences: readonly string[];
}

/**
 * Replicates a random load between real clusters with etcd-syncer, and compares what clients can
 * see in both. Returns undefined if the load has locked every administrator out of the source.
 */
export async function runEndToEnd(options: EndToEndOptions): Promise<EndToEndResult | undefined> {
  const { source, destination, operations, seed, kills } = options;
  await using pair = await startPair(source, destination);
  // The load changes root's password, so connect through the peer port, which needs none.
  const peers = pair.source.members.map(({ peerUrl }) => peerUrl);
  const args = ['--source-endpoints=', `--source-peers=${peers.join(',')}`];
  pair.syncer.start(args);
  await pair.syncer.caughtUp();
  const members = (await pair.source.etcdctl(['member', 'list', '-w', 'fields'])).matchAll(
    /"ID" : (\d+)/g,
  );
  const memberIds = [...members].map(([, id]) => id ?? '');
  const random = new Generator({ seed, line: source.line, memberIds });
  const load = new OracleLoad(random, pair.source.endpoints, seed, WORKERS);
  try {
    await load.run(random.preparations, 1);
    for (let part = 0; part <= kills; part += 1) {
      const running = load.run(Math.ceil(operations / (kills + 1)));
      if (part > 0) {
        await pair.syncer.kill('SIGKILL');
        pair.syncer.start(args);
      }
      await running;
    }
    await clearAlarms(load, memberIds);
  } finally {
    load.close();
  }
  return await compare(pair, load.answers.total());
}

export async function startPair(source: EtcdBinaries, destination: EtcdBinaries): Promise<Pair> {
  const pair = await Pair.start({
    source,
    destination,
    sourceFlags: ['--bcrypt-cost=4'],
    destinationFlags: ['--bcrypt-cost=4'],
    syncerArgs: [`--dest-user=${SYNCER_USER}`],
    syncerOptions: { env: { ETCD_SYNCER_DEST_PASSWORD: SYNCER_PASSWORD } },
  });
  await pair.destination.etcdctl(['user', 'add', `${SYNCER_USER}:${SYNCER_PASSWORD}`]);
  await pair.destination.etcdctl(['role', 'add', 'root']);
  await pair.destination.etcdctl(['user', 'grant-role', SYNCER_USER, 'root']);
  return pair;
}

/** While an alarm is active, etcd either skips permission checks or rejects everything. */
export async function clearAlarms(load: OracleLoad, memberIds: readonly string[]): Promise<void> {
  for (const memberID of [...memberIds, '77']) {
    for (const alarm of ['Nospace', 'Corrupt']) {
      const request: Fields = { action: 'Deactivate', memberID, alarm };
      await load.callAsRoot(0, 'alarm', 'Maintenance/Alarm', request).catch((error: unknown) => {
        if (!/permission denied|user name is empty|invalid auth token/.test(refusalOf(error)))
          throw error;
      });
    }
  }
}

/**
 * Leases can expire during the comparison, and the destination follows with a delay. So both
 * clusters are read repeatedly until they agree or, after the deadline, show the same differences
 * twice while the source is unchanged.
 */
async function compare(pair: Pair, requests: number): Promise<EndToEndResult | undefined> {
  const source: Side = {
    url: pair.source.endpoints[0] ?? '',
    admin: { name: 'root', passwords: PASSWORDS },
    own: [SYNCER_USER],
  };
  const destination: Side = {
    url: pair.destination.endpoints[0] ?? '',
    admin: { name: SYNCER_USER, passwords: [SYNCER_PASSWORD] },
    own: [SYNCER_USER],
  };
  const deadline = Date.now() + SETTLE_MS;
  for (let last: string | undefined; ;) {
    const before = await readVisible(source);
    if (before === undefined) return undefined;
    await pair.syncer.until(
      ({ lag, phase }) => phase === 'replicating' && lag.entries === 0,
      SETTLE_MS,
    );
    const [replicated, after] = [await readVisible(destination), await readVisible(source)];
    if (replicated === undefined) throw new Error('etcd-syncer is locked out of the destination');
    const { auth_held: held } = await pair.syncer.status();
    const subjects = held.map(({ subject }) => subject);
    const found = differentItems(before, replicated, exceptions(subjects));
    const isSourceUnchanged = after !== undefined && differentItems(before, after, []).length === 0;
    const differs = isSourceUnchanged ? found.join() : undefined;
    if (differs === '' || (Date.now() > deadline && differs !== undefined && differs === last)) {
      return {
        requests,
        things: before.size,
        isAuthOn: isOn(before) && isOn(replicated),
        held: subjects,
        differences: found,
      };
    }
    last = differs;
    await sleep(200);
  }
}

const isOn = (seen: Visible): boolean => seen.get('auth') === 'on';

/**
 * Lists what may differ because a change is held: a user's password and permissions, a role, or
 * whether auth is enabled.
 */
function exceptions(held: readonly string[]): string[] {
  return held.flatMap(subject => {
    if (subject === 'auth') return ['auth', 'password', 'may read', 'may write'];
    if (subject.startsWith('role:')) return [`role ${subject.slice(5)}`, 'may read', 'may write'];
    return [`password ${subject}`, `may read ${subject}`, `may write ${subject}`];
  });
}
