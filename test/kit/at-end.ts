import type { ChildProcess } from 'node:child_process';
import { rmSync } from 'node:fs';

const children = new Set<ChildProcess>();
const files = new Set<string>();
const actions = new Set<() => void>();

function cleanUp(): void {
  for (const child of children) child.kill('SIGKILL');
  for (const file of files) rmSync(file, { force: true });
  for (const action of actions) action();
}

process.on('exit', cleanUp);
// Vitest stops its workers with SIGTERM, which emits no 'exit' event. Not `once`, because a second
// signal would then kill the process during clean-up.
process.on('SIGTERM', () => {
  cleanUp();
  process.kill(process.pid, 'SIGKILL');
});

/** Kills the child when this process exits, even if its test was aborted. */
export function killOnExit(child: ChildProcess): void {
  children.add(child);
  child.once('exit', () => children.delete(child));
}

/** Removes the file when this process exits. */
export function removeOnExit(file: string): void {
  files.add(file);
}

/** Runs any other clean-up when this process exits. Returns a function that unregisters it. */
export function runOnExit(action: () => void): () => void {
  actions.add(action);
  return () => actions.delete(action);
}
