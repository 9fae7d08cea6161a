import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { killOnExit } from './at-end.ts';
import { cleanEnvironment, type EtcdPrograms } from './cluster.ts';

/** etcd's Go client, following a prefix as its gRPC resolver does: it resumes, but never lists again. */
export function startWatcher({ etcdctl }: EtcdPrograms, url: string, prefix: string, from = 1) {
  const keys = new Set<string>();
  let [next, errors] = [from, ''];
  const start = (): ChildProcess => {
    const args = [`--endpoints=${url}`, 'watch', '--prefix', prefix, `--rev=${next}`, '-w=json'];
    const started = spawn(etcdctl, args, { env: cleanEnvironment() });
    killOnExit(started);
    errors = '';
    started.stderr.on('data', chunk => {
      errors += chunk;
    });
    createInterface({ input: started.stdout }).on('line', line => {
      for (const { type, kv } of JSON.parse(line).Events ?? []) {
        keys[type ? 'delete' : 'add'](atob(kv.key).slice(prefix.length));
        next = kv.mod_revision + 1;
      }
    });
    return started;
  };
  let child = start();
  return {
    /** Returns the keys without their prefix, or why the watch has ended. */
    view(): string {
      // Unlike the resolver, etcdctl asks to be cancelled while there is no leader.
      if (child.exitCode !== null && errors.includes('no leader')) child = start();
      return child.exitCode === null ? [...keys].sort().join() : errors;
    },
    [Symbol.dispose]: () => void child.kill('SIGKILL'),
  };
}
