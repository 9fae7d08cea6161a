import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { CoreFolder } from '../kit/core-dump.ts';
import { Pair } from '../kit/pair.ts';
import { until } from '../kit/until.ts';
import {
  enableAuth,
  outgrowLog,
  ROOT_PASSWORD,
  shortLogFlags,
} from '../replication/auth-helpers.ts';
import { filesHolding } from '../replication/files-holding.ts';
import { peersOf } from '../transport/follower.ts';
import type { Drill, DrillOptions, Findings } from './findings.ts';

const USERS = 20;
/** Entries written after the passwords, so that Node.js reuses the buffers that held them. */
const ENTRIES_AFTER = 500;
const REST_MS = 10_000;
const PARALLEL = 8;
const DEST_LOGIN = 'syncer:ours';

/** User names are the control: if none is found in a core dump, the search did not work. */
const nameOf = (group: string, number: number): string => `name-of-${group}-${number}`;
const passwordOf = (name: string, change: number): string => `secret-${change}-of-${name}-5b0c`;

/**
 * Searches etcd-syncer's output, data directory and core dump (from SIGABRT) for the source's
 * passwords.
 */
export const passwords: Drill = {
  name: 'passwords',
  about:
    'no source password in logs, metrics, status, data directory or core dump, via log or snapshot',
  async run(options, findings) {
    if (CoreFolder.unavailableReason !== undefined) {
      findings.check('core dumps are available', false, CoreFolder.unavailableReason);
      return;
    }
    await viaLog(options, findings);
    await viaSnapshot(options, findings);
  },
};

async function viaLog(options: DrillOptions, findings: Findings): Promise<void> {
  using cores = new CoreFolder();
  await using pair = await startPair(options, cores);
  start(pair);
  await pair.syncer.caughtUp();
  const root = await enableAuth(pair);
  try {
    const early = [ROOT_PASSWORD, ...(await addUsers(pair, root, 'early'))];
    await untilReplicated(pair, root);
    await pair.syncer.kill('SIGABRT');
    const atOnce = cores.searchAndRemove([...early, nameOf('early', 0)]);
    checkCoreDump(findings, 'in a core dump right after catching up', atOnce, early);

    start(pair);
    await pair.syncer.caughtUp();
    const late = [...early, ...(await addUsers(pair, root, 'late'))];
    await put(root, ENTRIES_AFTER);
    await sleep(REST_MS);
    await untilReplicated(pair, root);
    await checkOutputs(pair, findings, 'via the log', late);
    await pair.syncer.kill('SIGABRT');
    const names = [nameOf('early', 0), nameOf('late', 0)];
    const atRest = cores.searchAndRemove([...late, ...names]);
    checkCoreDump(findings, `in a core dump ${ENTRIES_AFTER} entries later`, atRest, late);
  } finally {
    root.close();
  }
}

async function viaSnapshot(options: DrillOptions, findings: Findings): Promise<void> {
  using cores = new CoreFolder();
  await using pair = await startPair(options, cores, shortLogFlags(options.source));
  const root = await enableAuth(pair);
  try {
    const secrets = [ROOT_PASSWORD, ...(await addUsers(pair, root, 'saved'))];
    await outgrowLog(root, options.source);
    start(pair);
    await pair.syncer.caughtUp();
    findings.check('a snapshot was used', pair.syncer.output.includes('"msg":"seeded"'), '');
    await untilReplicated(pair, root);
    await checkOutputs(pair, findings, 'via a snapshot', secrets);
    await pair.syncer.kill('SIGABRT');
    const core = cores.searchAndRemove([...secrets, nameOf('saved', 0)]);
    checkCoreDump(findings, 'in a core dump after loading the snapshot', core, secrets);
  } finally {
    root.close();
  }
}

async function startPair(
  { source, destination }: DrillOptions,
  cores: CoreFolder,
  sourceFlags: readonly string[] = [],
): Promise<Pair> {
  return await Pair.start({
    source,
    destination,
    sourceFlags: ['--bcrypt-cost=4', ...sourceFlags],
    destinationFlags: ['--bcrypt-cost=4'],
    syncerArgs: ['--log-level=trace', `--dest-user=${DEST_LOGIN}`],
    syncerOptions: { launcher: cores.launcher },
  });
}

/** Connects by peer URLs, so that etcd-syncer is not given a source password itself. */
function start(pair: Pair): void {
  pair.syncer.start([`--source-peers=${peersOf(pair.source).join(',')}`]);
}

/**
 * Adds users, logs them in and changes their passwords. Returns every password sent to the source.
 */
async function addUsers({ source }: Pair, root: Etcd3, group: string): Promise<string[]> {
  const open = new Etcd3({ hosts: source.endpoints });
  const secrets: string[] = [];
  try {
    for (let number = 0; number < USERS; number += 1) {
      const name = nameOf(group, number);
      const [first, second] = [passwordOf(name, 1), passwordOf(name, 2)];
      await root.auth.userAdd({ name, password: first });
      await open.auth.authenticate({ name, password: first });
      await root.auth.userChangePassword({ name, password: second });
      secrets.push(first, second);
    }
  } finally {
    open.close();
  }
  return secrets;
}

/**
 * Waits for a final write to replicate. Replication is ordered, so all passwords have been hashed
 * by then.
 */
async function untilReplicated({ destination }: Pair, root: Etcd3): Promise<void> {
  const { header } = await root.put('last').value('1');
  const value = String(header.revision);
  await root.put('last').value(value);
  destination.ctlFlags = [`--user=${DEST_LOGIN}`];
  await until(
    async () => (await destination.etcdctl(['get', 'last', '--print-value-only'])).trim() === value,
    'the last write to reach the destination',
  );
}

async function put(root: Etcd3, entries: number): Promise<void> {
  let left = entries;
  const worker = async (): Promise<void> => {
    while (left > 0) {
      left -= 1;
      await root.put(`later/${left}`).value('x'.repeat(1_000));
    }
  };
  await Promise.all(Array.from({ length: PARALLEL }, worker));
}

async function checkOutputs(
  { syncer }: Pair,
  findings: Findings,
  how: string,
  secrets: readonly string[],
): Promise<void> {
  const shown = {
    log: syncer.output,
    metrics: await syncer.get('/metrics'),
    status: await syncer.get('/status'),
    page: await syncer.get('/'),
  };
  const found = Object.entries(shown).flatMap(([where, text]) =>
    secrets.filter(secret => text.includes(secret)).map(secret => `${secret} in ${where}`),
  );
  findings.none(`exposed, ${how}: log (trace), metrics, status, page`, found);
  findings.none(`in the data directory, ${how}`, filesHolding(syncer.dataDir, secrets));
}

type Searched = ReturnType<CoreFolder['searchAndRemove']>;

function checkCoreDump(
  findings: Findings,
  what: string,
  core: Searched,
  secrets: readonly string[],
): void {
  const found = core.places.filter(({ text }) => secrets.includes(text));
  const names = core.places.length - found.length;
  findings.check(what, found.length === 0 && names > 0, counted(core, secrets));
  for (const { text, around } of found.slice(0, 5)) console.error(`${what}: ${text}: ${around}`);
}

function counted({ bytes, places }: Searched, secrets: readonly string[]): string {
  const found = places.filter(({ text }) => secrets.includes(text));
  const different = new Set(found.map(({ text }) => text)).size;
  return `${different} of ${secrets.length} passwords, ${found.length} places; user names in ${places.length - found.length} places; ${Math.round(bytes / 1e6)} MB`;
}
