import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const src = join(dirname(dirname(fileURLToPath(import.meta.url))), 'src');

const files = readdirSync(src, { recursive: true, encoding: 'utf8' }).filter(
  name => name.endsWith('.ts') && !name.includes('generated'),
);

/** The folders of src/ from the bottom up. A file imports from its own folder and from earlier ones, types included. */
const FOLDERS = [
  'base',
  'etcd',
  'checkpoint',
  'ownership',
  'storage',
  'apply',
  'history',
  'raft',
  'transport',
  'config',
  'clusters',
  'client-apps',
  'promotion',
  'status',
  'download',
  'server',
  'preflight',
  'learner',
  'watch',
  'old-source',
  'undo-saved',
  'check',
  'modes',
  'mirror',
  'replica',
  'archive',
  'gateway',
  'init',
  'cli',
];
const MODES = ['mirror', 'replica'];
/** Likewise inside src/replica. The files in its root come last. */
const REPLICA_FOLDERS = [
  'core',
  'member-lists',
  'records',
  'peer',
  'observe',
  'virtual-members',
  'seeding',
  'requests',
  'readiness',
  'session',
  'ha',
  'promote',
  'standby-only',
  'operation',
  'switchover',
  'failback',
  'adopt',
  'rehearsal',
  'control',
  '.',
];
/** Likewise inside src/mirror. A nested folder counts as its parent, and mode.ts comes last. */
const MIRROR_FOLDERS = [
  'writer',
  'guards',
  'check',
  'ha',
  'source-api',
  'audit',
  'preflight',
  'failback',
  'pipeline',
  'independent',
  'tokens',
  'rehearsal',
  'promote',
  'resync',
  'bootstrap',
  'copier',
  'control',
  '.',
  'sources',
];
/** These serve the learner. The server and mirror mode know sources only through mirror/source. */
const LEARNER_ONLY = ['apply', 'raft', 'transport', 'learner'];
const PURE =
  /^(base\/model|etcd\/(wire|paging\/page-cursor)|ownership|raft|apply|mirror\/writer\/planner|replica\/core|server\/operations\/step-runner|gateway\/(route|identify|memory|pairs))\b/;

function textOf(file: string): string {
  return readFileSync(join(src, file), 'utf8');
}

function importsOf(file: string, text: string): readonly string[] {
  return [...text.matchAll(/(?:from |import\()'(\.[^']+)'/g)].map(([, path = '']) =>
    relative(src, join(src, dirname(file), path)),
  );
}

function folderOf(file: string): string {
  return file.split('/')[0] ?? '';
}

/** Lists the imports for which `isForbidden` holds. */
function imports(isForbidden: (from: string, to: string) => boolean): readonly string[] {
  return files.flatMap(file =>
    importsOf(file, textOf(file))
      .filter(imported => isForbidden(file, imported))
      .map(imported => `${file} -> ${imported}`),
  );
}

/** Lists the files that import a name from a folder which they are not in. */
function filesImporting(name: string, folder: string): readonly string[] {
  const clause = new RegExp(`import \\{[^}]*\\b${name}\\b`);
  return files.filter(file => dirname(file) !== folder && clause.test(textOf(file)));
}

test('every file is in a listed folder', () => {
  expect(files.filter(file => !FOLDERS.includes(folderOf(file)))).toEqual([]);
});

test('imports point down', () => {
  const level = (file: string): number => FOLDERS.indexOf(folderOf(file));
  expect(imports((from, to) => level(to) > level(from))).toEqual([]);
});

test('the two modes, the archive and the gateway do not import each other', () => {
  const modeOf = (file: string): string | undefined =>
    ['mirror', 'replica', 'archive', 'gateway'].find(name => name === folderOf(file));
  const crosses = (from: string, to: string): boolean =>
    modeOf(from) !== undefined && modeOf(to) !== undefined && modeOf(from) !== modeOf(to);
  expect(imports(crosses)).toEqual([]);
});

test('the commands import only the entry file of each mode', () => {
  expect(imports((from, to) => folderOf(from) === 'cli' && MODES.includes(folderOf(to)))).toEqual(
    MODES.map(mode => `cli/modes.ts -> ${mode}/mode.ts`),
  );
});

test("a mode's entry file loads only the stored direction at once, since every command loads it", () => {
  const loadedBy = (file: string): readonly string[] =>
    importsOf(file, textOf(file).replaceAll(/^import type [^;]+;|import\(/gm, '')).filter(
      imported => folderOf(imported) === folderOf(file),
    );
  expect(MODES.flatMap(mode => loadedBy(`${mode}/mode.ts`))).toEqual([
    'mirror/failback/reverse-options.ts',
    'replica/records/direction.ts',
    'replica/records/known-clusters.ts',
  ]);
});

test('outside the modes, only config and init ask for a mode by name', () => {
  const name = `'(${MODES.join('|')})'`;
  const asks = new RegExp(
    `([!=]==\\s+|case |(includes|has)\\()${name}|${name}\\s+([!=]==|in )|\\bis(Mirror|Replica)\\b`,
  );
  const outside = files.filter(file => ![...MODES, 'config', 'init'].includes(folderOf(file)));
  expect(outside.filter(file => asks.test(textOf(file)))).toEqual([]);
});

test('imports point down inside replica mode', () => {
  const isReplica = (file: string): boolean => folderOf(file) === 'replica';
  const level = (file: string): number =>
    REPLICA_FOLDERS.indexOf(dirname(relative('replica', file)));
  expect(files.filter(file => isReplica(file) && level(file) < 0)).toEqual([]);
  expect(imports((from, to) => isReplica(from) && level(to) > level(from))).toEqual([]);
});

test('imports point down inside mirror mode', () => {
  const isMirror = (file: string): boolean => folderOf(file) === 'mirror';
  const level = (file: string): number =>
    file === 'mirror/mode.ts'
      ? MIRROR_FOLDERS.length
      : MIRROR_FOLDERS.indexOf(folderOf(dirname(relative('mirror', file))));
  expect(files.filter(file => isMirror(file) && level(file) < 0)).toEqual([]);
  expect(imports((from, to) => isMirror(from) && level(to) > level(from))).toEqual([]);
});

test('only the controller starts directions and sessions, changes roles and admits requests', () => {
  const control =
    /new Direction\(|ReplicaSession\.open\(|direction\.role = |(?<!function )(nextRole|findRefusal|commandsFor)\(/;
  const replica = files.filter(file => folderOf(file) === 'replica');
  expect(replica.filter(file => control.test(textOf(file)))).toEqual([
    'replica/control/controller.ts',
  ]);
});

test("only the role loop changes mirror mode's role", () => {
  const callers = files.filter(
    file => folderOf(file) !== 'replica' && /(?<!function )\bnextRole\(/.test(textOf(file)),
  );
  expect(callers).toEqual(['mirror/control/role-loop.ts']);
});

test("mirror mode's role decisions import only types and error definitions", () => {
  const code = textOf('mirror/control/role.ts').replaceAll(/^import type [^;]+;/gm, '');
  const modules = [...code.matchAll(/(?:from |import ?\(?)'([^']+)'/g)].map(
    ([, path = '']) => path,
  );
  expect(modules.filter(path => !path.startsWith('../../base/errors/'))).toEqual([]);
});

test('no source imports another', () => {
  const sourceOf = (file: string) => /^mirror\/sources\/(\w+)\//.exec(file)?.[1];
  const crosses = (from: string, to: string): boolean =>
    sourceOf(from) !== undefined && sourceOf(to) !== undefined && sourceOf(from) !== sourceOf(to);
  expect(imports(crosses)).toEqual([]);
});

test("only the raft source and replica mode use the learner's folders", () => {
  const isNeutral = (file: string): boolean =>
    /^(config|clusters|client-apps|promotion|status|server|preflight|download|old-source|undo-saved|check|modes|mirror\/(?!sources\/raft))/.test(
      file,
    );
  expect(imports((from, to) => isNeutral(from) && LEARNER_ONLY.includes(folderOf(to)))).toEqual([]);
});

test('every connection gets its addresses from the resolver', () => {
  const using = (pattern: RegExp): readonly string[] =>
    files.filter(file => pattern.test(textOf(file))).sort();
  expect(using(/'node:dns/)).toEqual(['base/net/dns-search.ts', 'base/net/name-service.ts']);
  expect(using(/(?<![.#\w]|async )fetch\(|new WebSocket\(/)).toEqual([]);
  expect(using(/\.listen\([^)]*(port|host|\d)/i)).toEqual(['base/net/listen.ts']);
  expect(using(/new Client\((?!grpcTarget\()/)).toEqual([]);
  const dialers = using(
    /import (?!type )(\w|\*|\{[^}]*\b(connect|createConnection|createSocket|request|get)\b)[^;']*from 'node:(net|tls|https?|http2|dgram)'/,
  );
  // The probe starts TLS on an open socket, and the lock is a Unix socket.
  expect(
    dialers.filter(file => !importsOf(file, textOf(file)).includes('base/net/lookup.ts')),
  ).toEqual(['gateway/forwarding/loop-probe.ts', 'storage/log/lock.ts']);
});

test('every TLS client and server is configured by base/tls/tls-context.ts', () => {
  const users = files.filter(file =>
    /\b(connect|request|create\w+)\b[^;]* from 'node:(tls|https|http2)'|\bcredentials\.create/.test(
      textOf(file),
    ),
  );
  expect(
    users.filter(file => !importsOf(file, textOf(file)).includes('base/tls/tls-context.ts')),
  ).toEqual(['base/tls/tls-context.ts']);
});

test('every etcd client comes from src/clusters', () => {
  const builders = files.filter(file =>
    /(new|extends) Etcd(Client|Connection)\b/.test(textOf(file)),
  );
  expect(builders.filter(file => !/^(clusters|etcd\/client)\//.test(file))).toEqual([]);
});

test('commands get their options in the current direction', () => {
  const exceptions = {
    loadOptions: ['options/command-options', 'options/load-config'],
    callTheService: [
      'service/running-service',
      'service/target',
      'service/operation-server',
      'inspect/status',
      'maintain/log-level',
    ],
    haveNoDirection: [
      'gateway',
      'maintain/auth',
      'maintain/release',
      'maintain/reset',
      'maintain/resync',
      'setup/config',
    ],
    leaveItToTheMode: [
      'fence/fence',
      'maintain/leave',
      'promote/promote',
      'setup/adopt',
      'setup/preflight',
      'setup/run',
    ],
  };
  const allowed = Object.values(exceptions)
    .flat()
    .map(name => `cli/${name}.ts`);
  const asConfigured = files.filter(file => /\b(configOf|settingsOf)\(/.test(textOf(file)));
  expect(asConfigured.sort()).toEqual(allowed.sort());
});

test('there are no barrel files', () => {
  expect(
    files.filter(file => /^export \*/m.test(textOf(file)) || file.endsWith('/index.ts')),
  ).toEqual([]);
});

test('the pure folders have no file, socket, clock, timer or random number', () => {
  const impure = files
    .filter(file => PURE.test(file))
    .filter(file =>
      /from 'node:|Date\.now|performance\.|Math\.random|setTimeout|process\./.test(textOf(file)),
    );
  expect(impure).toEqual([]);
});

test('there are no import cycles, types included', () => {
  const done = new Set<string>();
  const cycles: string[] = [];
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) cycles.push([...path, file].join(' -> '));
    if (path.includes(file) || done.has(file) || !files.includes(file)) return;
    for (const next of importsOf(file, textOf(file))) visit(next, [...path, file]);
    done.add(file);
  };
  for (const file of files) visit(file, []);
  expect(cycles).toEqual([]);
});

test('only the gate hands out writers', () => {
  expect(filesImporting('CREATE_WRITER', 'etcd/client')).toEqual(['clusters/overwrite/gate.ts']);
});

test('only one function encodes a checkpoint for a cluster', () => {
  expect(filesImporting('encodeCheckpoint', 'checkpoint')).toEqual([
    'clusters/overwrite/transition.ts',
  ]);
});

test('only the gate creates permits', () => {
  const forges = /new Permit\b|as (unknown as )?Permit\b/;
  expect(files.filter(file => forges.test(textOf(file)))).toEqual(['clusters/overwrite/gate.ts']);
});

test('the page on overwrites names every kind of permit', () => {
  const page = readFileSync(join(src, 'clusters/overwrite/README.md'), 'utf8');
  const kinds = [...textOf('clusters/overwrite/evidence.ts').matchAll(/readonly kind: '(.+)';/g)];
  expect(kinds.length).toBeGreaterThan(10);
  expect(kinds.map(([, kind]) => kind).filter(kind => !page.includes(`\`${kind}\``))).toEqual([]);
});
