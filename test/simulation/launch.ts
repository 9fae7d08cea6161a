import { once } from 'node:events';
import { dirname, join, relative } from 'node:path';
import { Worker } from 'node:worker_threads';
import { build, type Plugin } from 'esbuild';
import { SerialQueue } from '../../src/base/util/serial-queue.ts';
import type { Job, Result } from './worker.ts';

const SRC = join(import.meta.dirname, '../../src');

/** For each file in `edge/`, the modules that it replaces wherever `src/` imports them. */
const EDGE: Readonly<Record<string, readonly string[]>> = {
  'crypto.ts': ['node:crypto'],
  'fs.ts': ['node:fs', 'node:fs/promises'],
  'grpc.ts': ['@grpc/grpc-js'],
  'http.ts': ['node:http'],
  'http2-calls.ts': ['etcd/client/http2-calls.ts'],
  'prefix-watch.ts': ['old-source/prefix-watch.ts'],
  'serial-queue.ts': ['base/util/serial-queue.ts'],
  'stream.ts': ['node:stream/promises'],
  'timers.ts': ['node:timers/promises'],
  'unused.ts': [
    ...['child_process', 'dgram', 'dns', 'dns/promises', 'http2', 'https', 'net', 'tls'].map(
      name => `node:${name}`,
    ),
    'base/logger.ts',
    'base/metrics.ts',
    'base/net/lookup.ts',
    'base/secret-file.ts',
    'base/tls/tls-probe.ts',
    'etcd/client/grpc-resolver.ts',
    'old-source/client-writes.ts',
    'server/http/admin-socket.ts',
    'server/restarts/client-watch.ts',
    'server/status/probes/name-watch.ts',
    'server/status/probes/workspace-watch.ts',
    'storage/data-dir/ballast.ts',
    'storage/log/lock.ts',
    'storage/state/state.ts',
  ],
};

const replaceEdge: Plugin = {
  name: 'edge',
  setup(bundler) {
    bundler.onResolve({ filter: /./ }, ({ path, importer }) => {
      if (!importer.startsWith(SRC)) return undefined;
      const name = path.startsWith('.') ? relative(SRC, join(dirname(importer), path)) : path;
      const file = Object.keys(EDGE).find(each => EDGE[each]?.includes(name));
      return file === undefined ? undefined : { path: file, namespace: 'edge' };
    });
    // Through CommonJS, a function that the edge lacks fails only if it is called.
    bundler.onLoad({ filter: /./, namespace: 'edge' }, ({ path }) => ({
      contents: `module.exports = require('./${path}');`,
      resolveDir: join(import.meta.dirname, 'edge'),
    }));
  },
};

/** Runs schedules, one at a time, in a thread that has the simulated edge. */
export class Simulation implements AsyncDisposable {
  readonly #worker: Worker;
  /** A test that times out leaves its job running, and the next must not take that job's result. */
  readonly #jobs = new SerialQueue();

  private constructor(code: string) {
    this.#worker = new Worker(code, {
      eval: true,
      // Most objects live no longer than one schedule.
      resourceLimits: { maxYoungGenerationSizeMb: 48 },
    });
  }

  static async launch(): Promise<Simulation> {
    const url = JSON.stringify(import.meta.url);
    const { outputFiles } = await build({
      entryPoints: [join(import.meta.dirname, 'worker.ts')],
      bundle: true,
      write: false,
      platform: 'node',
      target: 'node20',
      format: 'iife',
      packages: 'external',
      define: { 'import.meta.url': url },
      banner: { js: `'use strict'; require = require('node:module').createRequire(${url});` },
      plugins: [replaceEdge],
    });
    return new Simulation(outputFiles.map(({ text }) => text).join(''));
  }

  run(job: Job): Promise<Result> {
    return this.#jobs.run(async () => {
      this.#worker.postMessage(job);
      const [result] = await once(this.#worker, 'message');
      return result;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate();
  }
}
