import { mkdir, open, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { progress } from './binaries-types.ts';

const POLL_MS = 250;
/** The lock file is briefly empty between its creation and the write of the holder's PID. */
const EMPTY_GRACE_POLLS = 20;

/**
 * Runs `work` under a lock file that excludes other processes on this machine. The file holds the
 * owner's PID, and the lock of a dead process is taken over. A race on takeover only wastes work,
 * because the result is moved into place with a single rename.
 */
export async function withBuildLock<T>(path: string, work: () => Promise<T>): Promise<T> {
  await mkdir(dirname(path), { recursive: true });
  let hasLogged = false;
  let emptyPolls = 0;
  while (!(await tryCreate(path))) {
    const holder = await holderOf(path);
    emptyPolls = holder === 'empty' ? emptyPolls + 1 : 0;
    if (holder === 'gone' || emptyPolls > EMPTY_GRACE_POLLS) {
      await rm(path, { force: true });
      continue;
    }
    if (!hasLogged && typeof holder === 'number') {
      progress(`waiting for process ${holder}, which holds ${path}`);
      hasLogged = true;
    }
    await sleep(POLL_MS);
  }
  try {
    return await work();
  } finally {
    await rm(path, { force: true });
  }
}

async function tryCreate(path: string): Promise<boolean> {
  try {
    const file = await open(path, 'wx');
    await file.writeFile(String(process.pid));
    await file.close();
    return true;
  } catch (error) {
    if (hasCode(error, 'EEXIST')) return false;
    throw error;
  }
}

async function holderOf(path: string): Promise<number | 'empty' | 'gone'> {
  let text: string;
  try {
    text = await readFile(path, 'utf8');
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return 'gone';
    throw error;
  }
  const pid = Number(text);
  if (text === '' || !Number.isSafeInteger(pid)) return 'empty';
  if (pid === process.pid) return pid;
  try {
    process.kill(pid, 0);
    return pid;
  } catch (error) {
    return hasCode(error, 'ESRCH') ? 'gone' : pid;
  }
}

function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && 'code' in error && error.code === code;
}
