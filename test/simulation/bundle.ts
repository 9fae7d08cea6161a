import { readFileSync } from 'node:fs';
import { createRequire, SourceMap } from 'node:module';
import { dirname, join, relative, resolve } from 'node:path';
import { type BuildOptions, build, type Plugin, transform } from 'esbuild';
import { required } from '../../src/base/util/required.ts';

/* Bundles the simulation with `src/`, whose modules get the simulated edge instead of the machine. */

const ROOT = join(import.meta.dirname, '../..');
const EDGE_DIR = join(import.meta.dirname, 'edge');
const PROCESS_FILE = JSON.stringify(join(EDGE_DIR, 'process.ts'));

/** For each file in `edge/`, the modules that it replaces wherever `src/` imports them. */
const EDGE: Readonly<Record<string, readonly string[]>> = {
  'age.ts': ['age-encryption'],
  'bcrypt.ts': ['bcryptjs'],
  'child-process.ts': ['node:child_process'],
  'crypto.ts': ['node:crypto'],
  'forwarder.ts': ['gateway/forwarding/forwarder.ts', 'gateway/forwarding/loop-probe.ts'],
  'fs.ts': ['node:fs/promises'],
  'fs-sync.ts': ['node:fs'],
  'grpc.ts': ['@grpc/grpc-js'],
  'hash-thread.ts': ['storage/snapshot/hash-thread.ts'],
  'http.ts': ['node:http'],
  'http2-calls.ts': ['etcd/client/http2-calls.ts'],
  'lmdb.ts': ['lmdb'],
  'net.ts': ['node:net'],
  's3-store.ts': ['history/archive/stores/s3-store.ts'],
  'seal.ts': ['history/archive/format/seal.ts'],
  'stream.ts': ['node:stream/promises'],
  'timers.ts': ['node:timers/promises'],
  'unused.ts': [
    ...['dgram', 'dns', 'dns/promises', 'http2', 'https', 'os', 'tls'].map(name => `node:${name}`),
    'base/console-capture.ts',
    'base/logger.ts',
    'base/metrics.ts',
    'base/net/black-hole.ts',
    'base/net/lookup.ts',
    'base/net/outgoing-address.ts',
    'base/secret-file.ts',
    'base/tls/tls-probe.ts',
    'base/util/heap.ts',
    'etcd/client/grpc-log.ts',
    'etcd/client/grpc-resolver.ts',
    'server/restarts/client-watch.ts',
    'server/status/probes/name-watch.ts',
    'server/status/probes/workspace-watch.ts',
    'storage/data-dir/ballast.ts',
  ],
};

/** The programs that a process can run, by the names in program.d.ts. Each becomes a function. */
const PROGRAMS: Readonly<Record<string, string>> = {
  'etcd-syncer:main': 'src/cli/main.ts',
  'etcd-syncer:base-process': 'src/history/record/base-process.ts',
};

/** A variable or a collection at the top level of a module. Constants have upper-case names. */
const MODULE_STATE = /^(export )?(let |const [a-z]\w*(: [^=]+)? = new (Set|Map|SerialQueue)\b)/m;
const PROCESS = /(?<![\w./-])process(?=\.[a-z])(?!\.[jt]s\b)/g;
const LAST_IMPORT = /^import [^;]*;(?![\s\S]*^import )/m;

function withOwnProcess(text: string): string {
  const replaced = text.replace(/^#!.*/, '').replaceAll(PROCESS, 'currentProcess()');
  return `import { currentProcess } from ${PROCESS_FILE};${replaced}`;
}

/** @param checkout where the program that `Process` starts comes from */
function simulatedEdge(checkout: string): Plugin {
  const sources = [ROOT, checkout].map(root => join(root, 'src/'));
  const sourceOf = (path: string) => sources.find(source => path.startsWith(source));
  const texts = new Map<string, string>();
  const textOf = (path: string): string => {
    const text = texts.get(path) ?? withOwnProcess(readFileSync(path, 'utf8'));
    texts.set(path, text);
    return text;
  };
  return {
    name: 'edge',
    setup(bundler) {
      for (const [name, file] of Object.entries(PROGRAMS))
        bundler.onResolve({ filter: new RegExp(`^${name}$`) }, () => ({
          path: join(checkout, file),
        }));
      // Other packages are loaded with `require`, which would hide an ES module's default export.
      bundler.onResolve({ filter: /^p-map$/ }, ({ path }) => ({
        path: createRequire(import.meta.url).resolve(path),
      }));
      bundler.onResolve({ filter: /./ }, ({ path, importer }) => {
        const source = sourceOf(importer);
        const target = path.startsWith('.') ? join(dirname(importer), path) : path;
        const name = source && target !== path ? relative(source, target) : path;
        const file = source && Object.keys(EDGE).find(each => EDGE[each]?.includes(name));
        if (file) return { path: file, namespace: 'edge' };
        const hasState = sourceOf(target) && MODULE_STATE.test(textOf(target));
        return hasState ? { path: target, namespace: 'state' } : undefined;
      });
      // Through CommonJS, a function that the edge lacks fails only if it is called.
      bundler.onLoad({ filter: /./, namespace: 'edge' }, ({ path }) => ({
        contents: `module.exports = require('./${path}');`,
        resolveDir: EDGE_DIR,
      }));
      bundler.onLoad({ filter: /./, namespace: 'state' }, async ({ path }) => {
        const options = { loader: 'ts', format: 'cjs', target: 'node26', sourcemap: true } as const;
        const { code, map } = await transform(textOf(path), { ...options, sourcefile: path });
        const evaluate = `() => { const module = {}; ${code}; return module.exports; }`;
        const contents = `module.exports = require(${PROCESS_FILE}).perProcess(${evaluate});`;
        const mapUrl = `data:application/json;base64,${Buffer.from(map).toString('base64')}`;
        return {
          contents: `${contents}\n//# sourceMappingURL=${mapUrl}`,
          resolveDir: dirname(path),
        };
      });
      bundler.onLoad({ filter: /\.ts$/, namespace: 'file' }, ({ path }) => {
        if (sourceOf(path) === undefined) return undefined;
        const asFunction = () =>
          `${textOf(path).replace(LAST_IMPORT, '$& export async function main() {')}}`;
        const isProgram = Object.values(PROGRAMS).includes(relative(checkout, path));
        return { contents: isProgram ? asFunction() : textOf(path), loader: 'ts' };
      });
    },
  };
}

function optionsFor(checkout: string) {
  const url = JSON.stringify(import.meta.url);
  return {
    entryPoints: [join(import.meta.dirname, 'worker.ts')],
    bundle: true,
    write: false,
    platform: 'node',
    target: 'node26',
    format: 'iife',
    packages: 'external',
    logLevel: 'error',
    define: { 'import.meta.url': url },
    banner: { js: `'use strict'; require = require('node:module').createRequire(${url});` },
    plugins: [simulatedEdge(resolve(checkout))],
  } satisfies BuildOptions;
}

/** Returns the code of the simulation's thread. */
export async function bundle(checkout = ROOT): Promise<string> {
  const { outputFiles } = await build(optionsFor(checkout));
  return outputFiles.map(({ text }) => text).join('');
}

/** Builds that code again, to find its sources. They are named from the root of this checkout. */
export async function sourceMapOf(checkout = ROOT): Promise<SourceMap> {
  const { outputFiles } = await build({
    ...optionsFor(checkout),
    outfile: join(ROOT, 'simulation.js'),
    sourcemap: 'external',
    sourcesContent: false,
  });
  const map = required(
    outputFiles.find(({ path }) => path.endsWith('.map')),
    'a source map',
  );
  return new SourceMap(JSON.parse(map.text));
}
