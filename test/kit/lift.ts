import { mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { availableReleases } from './binaries.ts';
import { cleanEnvironment, type EtcdCluster } from './cluster.ts';
import { MAIN } from './main-file.ts';
import { runCommand } from './run-command.ts';

/** The output of `lift --json`. */
interface LiftOutput {
  readonly state: string;
  readonly commands: { readonly save: readonly string[]; readonly restore: readonly string[] };
}

/**
 * Raises a standby's revision as described in docs/2-set-up/mirror-mode.md, using the commands that
 * `etcd-syncer lift` prints. etcd-syncer must be stopped.
 *
 * @param args the pair's options
 * @param password for etcdctl: the password of the user named in `args`
 */
export async function lift(
  standby: EtcdCluster,
  args: readonly string[],
  password?: string,
): Promise<void> {
  const cwd = mkdtempSync(join(tmpdir(), 'etcd-syncer-lift-'));
  const env = { ...cleanEnvironment(), ETCDCTL_PASSWORD: password, PATH: await pathTo(standby) };
  const run = async (commands: readonly string[]): Promise<void> => {
    for (const command of commands) await runCommand('sh', ['-c', command], { cwd, env });
  };
  try {
    const text = await runCommand(process.execPath, [MAIN, 'lift', '--json', ...args]);
    const { commands } = JSON.parse(text) as LiftOutput;
    await run(commands.save);
    for (const member of standby.members) await member.stop();
    for (const { name, dataDir } of standby.members) {
      renameSync(dataDir, `${dataDir}.before`);
      const own = commands.restore.filter(command => command.includes(`--name=${name} `));
      await run(own.map(command => command.replace('=/var/lib/etcd', `=${dataDir}`)));
    }
    for (const member of standby.members) member.start();
    await standby.ready();
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

/**
 * A PATH that starts with the standby's own tools. 3.4 has no `etcdutl`, so that of the next minor
 * version is used.
 */
async function pathTo({ programs }: EtcdCluster): Promise<string> {
  const all = await availableReleases();
  const own = all.find(({ version }) => version === programs.version)?.etcdutl;
  const etcdutl = own ?? all.find(release => release.etcdutl !== undefined)?.etcdutl;
  if (etcdutl === undefined) throw new Error('no etcdutl binary is available: see `npm run etcd`');
  return [dirname(programs.etcdctl), dirname(etcdutl), process.env.PATH].join(delimiter);
}
