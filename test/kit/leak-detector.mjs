/*
 * Preloaded into every Node.js process of a test with servers (see leaks.ts). It reports each file
 * handle of the program that becomes unreachable while it is open. Node.js 26 ends the process for
 * that, but only if the garbage collector happens to run, so this module runs the collector itself.
 */
import { appendFileSync, promises } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Most leaks follow a failure just after the open, and a killed process has no exit event. */
const CHECK_AFTER_MS = 3_000;

const { TEST_LEAK_REPORT: report, TEST_LEAK_ROOT: root } = process.env;
const unclosed = new Set();
const collected = new FinalizationRegistry(reportLeak);
const { open } = promises;
let checks = 0;

promises.open = async (path, ...options) => {
  const { stack } = new Error(`${path} was never closed`);
  const handle = await open(path, ...options);
  if (stack.includes(root)) track(handle, { stack, handle: new WeakRef(handle), checks });
  return handle;
};
syncBuiltinESMExports();
process.on('exit', check);

function track(handle, file) {
  unclosed.add(file);
  collected.register(handle, file);
  // Files that were opened together share one collection.
  const timer = setTimeout(() => file.checks === checks && check(), CHECK_AFTER_MS).unref();
  handle.once('close', () => {
    clearTimeout(timer);
    unclosed.delete(file);
  });
}

function check() {
  if (unclosed.size === 0) return;
  checks++;
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  for (const file of unclosed) if (file.handle.deref() === undefined) reportLeak(file);
}

function reportLeak(file) {
  if (unclosed.delete(file)) appendFileSync(report, `${file.stack}\n`);
}
