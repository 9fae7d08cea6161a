/*
 * Preloaded into each process of the soak, with --expose-gc. It appends a Sample (see samples.ts)
 * to the file SOAK_SAMPLES at regular intervals.
 */
import { createHook } from 'node:async_hooks';
import { appendFileSync, readdirSync } from 'node:fs';

/** Does not divide a minute, so the samples cover every phase of the drill's cycle. */
const SAMPLE_MS = 7_000;

// process.getActiveResourcesInfo() omits the timers that do not keep the process alive.
const timers = new Set();
createHook({
  init(_id, type, _trigger, resource) {
    if (type === 'Timeout') timers.add(resource);
  },
}).enable();
setInterval(sample, SAMPLE_MS).unref();

function sample() {
  // A destroy hook would be public API, but it makes Node.js track the collection of every promise.
  for (const timer of timers) if (timer._destroyed) timers.delete(timer);
  globalThis.gc();
  // Buffers are freed in the background, and the next collection waits for that.
  globalThis.gc({ type: 'minor' });
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  const { user, system } = process.cpuUsage();
  const line = JSON.stringify({
    atMs: Date.now(),
    cpuMs: (user + system) / 1_000,
    heap: heapUsed,
    buffers: arrayBuffers,
    descriptors: readdirSync('/proc/self/fd').length,
    timers: timers.size,
  });
  appendFileSync(process.env.SOAK_SAMPLES, `${line}\n`);
}
