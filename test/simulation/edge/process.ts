import { EventEmitter } from 'node:events';
import { currentHost, Exit, isSimulating } from '../machine/scheduler.ts';
import { UID } from './disk-calls.ts';

/* What a process has for itself: the `process` object, and the modules that have state. */

class Output extends EventEmitter {
  readonly writableLength = 0;
  readonly writableHighWaterMark = 65_536;
  text = '';

  write(data: string | Uint8Array): boolean {
    this.text += data;
    return true;
  }
}

export class ProcessObject extends EventEmitter {
  readonly stdout = new Output();
  readonly stderr = new Output();
  readonly stdin = { isTTY: false };
  readonly env = {};
  readonly versions = { node: '26.0.0' };
  readonly platform = 'linux';
  readonly pid = 1;
  readonly argv = ['node', 'etcd-syncer'];
  exitCode = 0;
  hasExited = false;
  /** Only a child process has it. */
  send: ((message: unknown, onSent?: () => void) => void) | undefined;

  readonly getuid = (): number => UID;
  readonly umask = (): number => 0o077;

  exit(code = this.exitCode): never {
    this.exitCode = code;
    this.hasExited = true;
    const host = currentHost();
    host.after(0, () => host.crash());
    throw new Exit();
  }
}

/** Returns the current process's own result of `create`. */
function own<T>(create: () => T): T {
  const { locals } = currentHost();
  if (!locals.has(create)) locals.set(create, create());
  return locals.get(create) as T;
}

const createProcess = (): ProcessObject => new ProcessObject();
const outside = createProcess();

/** bundle.ts replaces each `process` in `src/` by a call of this. */
export function currentProcess(): ProcessObject {
  return isSimulating() ? own(createProcess) : outside;
}

/** Evaluates a module once in each process that uses it, and returns exports that follow the process. */
export function perProcess(evaluate: () => Record<string, unknown>): object {
  const loaded = evaluate();
  const exports = { __esModule: true };
  for (const name of Object.keys(loaded)) {
    const get = (): unknown => (isSimulating() ? own(evaluate) : loaded)[name];
    Object.defineProperty(exports, name, { get, enumerable: true });
  }
  return exports;
}
