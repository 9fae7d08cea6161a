// Installs and uses the files that `npm run package` wrote to release/.
import { existsSync } from 'node:fs';
import { appendFile, cp, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { machine, tmpdir } from 'node:os';
import { join } from 'node:path';
import { VERSION } from '../../../src/base/version.ts';
import { findProgram } from '../../kit/find-program.ts';
import { runCommand } from '../../kit/run-command.ts';
import type { Drill, Findings } from '../findings.ts';
import { type CommandLine, DebianRoot } from './debian-root.ts';
import { type Installation, runLifeCycle } from './life-cycle.ts';

const RELEASE = join(import.meta.dirname, '../../../release');
const ARCH = process.arch === 'x64' ? 'amd64' : process.arch;
const DEB = `etcd-syncer_${VERSION}_${ARCH}.deb`;
const TREE = '/usr/lib/etcd-syncer';
const UNIT = '/usr/lib/systemd/system/etcd-syncer.service';
const CONFIG = '/etc/etcd-syncer/config.yaml';
const DATA_DIR = '/var/lib/etcd-syncer';
const UNPRIVILEGED = ['setpriv', '--reuid=nobody', '--regid=nogroup', '--clear-groups'];
const QEMU = findProgram('QEMU_BIN', ['qemu-aarch64-static', 'qemu-aarch64']);
const RPM = findProgram('RPM_BIN', ['rpm']);
const ARM64_LIBRARIES = '/usr/aarch64-linux-gnu';

export const packages: Drill = {
  name: 'packages',
  about: 'the packages in release/, in a minimal Debian root without Node.js',
  missingTools: () =>
    missing({
      root: process.getuid?.() === 0,
      debootstrap: existsSync('/usr/sbin/debootstrap'),
      rpm: RPM !== undefined,
    }),
  async run(options, findings) {
    await runCommand('sha256sum', ['--check', '--strict', 'SHA256SUMS'], { cwd: RELEASE });
    await using root = await DebianRoot.create();
    const node = await root.run('find', '/usr', '-name', 'node', '-o', '-name', 'nodejs');
    findings.none('Node.js in the root', node.split('\n').filter(Boolean));
    await findings.part('deb', async () => runLifeCycle(await installDeb(root), options, findings));
    await findings.part('rpm', () => inspectRpm(root, findings));
    await findings.part('restart', () => checkRestartPolicy(root, findings));
    await findings.part('removal', () => removeDeb(root, findings));
    await findings.part('tarball', async () =>
      runLifeCycle(await installTarball(root), options, findings),
    );
  },
};

export const packagesArm64: Drill = {
  name: 'packages-arm64',
  about: 'the arm64 tarball in release/, under emulation',
  missingTools: () =>
    missing({
      'qemu-user': QEMU !== undefined,
      'libstdc++6-arm64-cross': existsSync(join(ARM64_LIBRARIES, 'lib/libstdc++.so.6')),
      'libatomic1-arm64-cross': existsSync(join(ARM64_LIBRARIES, 'lib/libatomic.so.1')),
    }),
  async run(options, findings) {
    const dir = await mkdtemp(join(tmpdir(), 'etcd-syncer-arm64-'));
    const [tree, configFile, dataDir] = [`${dir}/tree`, `${dir}/config.yaml`, `${dir}/data`];
    // The launcher would work only if the emulator were registered with the kernel.
    const node = [QEMU!, '-L', ARM64_LIBRARIES, `${tree}/libexec/node`];
    const cli: CommandLine = [
      'env',
      `ETCD_SYNCER_CONFIG=${configFile}`,
      ...node,
      `${tree}/dist/cli/main.js`,
    ];
    const upgrade = (): Promise<void> => unpackTarball('arm64', tree);
    try {
      await unpackTarball('arm64', tree);
      await runLifeCycle(
        {
          name: 'arm64',
          root: '/',
          configFile,
          dataDir,
          cli,
          service: [...cli, 'run', '--after-promote'],
          upgrade,
        },
        options,
        findings,
      );
    } finally {
      await rm(dir, { recursive: true });
    }
  },
};

function missing(tools: Readonly<Record<string, boolean>>): string[] {
  const needs = { ...tools, '`npm run package`': existsSync(join(RELEASE, DEB)) };
  return Object.entries(needs).flatMap(([name, isPresent]) => (isPresent ? [] : [name]));
}

/** Installs a copy of the deb that has a lower version and a different sample configuration. */
async function installDeb(root: DebianRoot): Promise<Installation> {
  await cp(join(RELEASE, DEB), root.path('/new.deb'));
  await root.run('dpkg-deb', '--raw-extract', '/new.deb', '/old');
  await root.run('sed', '-i', 's/^Version: .*/&~old/', '/old/DEBIAN/control');
  await appendFile(root.path(`/old${TREE}/deploy/systemd/config.yaml`), '# An older sample.\n');
  await root.run('dpkg-deb', '-Znone', '--build', '/old', '/old.deb');
  await root.run('dpkg', '--install', '/old.deb');
  await root.run('cmp', CONFIG, `${TREE}/deploy/systemd/config.yaml`);
  // The root has no systemd, so the drill creates the state directory and runs the unit's command.
  await root.run('install', '--directory', '--owner=nobody', '--mode=700', DATA_DIR);
  const execStart = await root.run('sed', '-n', 's|%S|/var/lib|; s/^ExecStart=//p', UNIT);
  const variables = await root.run('sed', '-n', 's/^Environment=//p', UNIT);
  return {
    name: 'deb',
    root: root.path('/'),
    configFile: CONFIG,
    dataDir: DATA_DIR,
    cli: root.command(`ETCD_SYNCER_CONFIG=${CONFIG}`, 'etcd-syncer'),
    service: root.command(
      ...variables.trim().split('\n'),
      ...UNPRIVILEGED,
      ...execStart.trim().split(' '),
    ),
    upgrade: () => root.run('dpkg', '--install', '/new.deb'),
  };
}

/** systemd cannot run in the root, so a script takes the place of systemctl and prints its calls. */
async function checkRestartPolicy(root: DebianRoot, findings: Findings): Promise<void> {
  const [systemctl, policy] = ['/usr/bin/systemctl', '/usr/sbin/policy-rc.d'];
  const writeScript = (path: string, line: string): Promise<void> =>
    writeFile(root.path(path), `#!/bin/sh\n${line}\n`, { mode: 0o700 });
  await root.run('mkdir', '-p', '/run/systemd/system');
  await writeScript(systemctl, 'echo systemctl "$@"');
  for (const isAllowed of [true, false]) {
    await writeScript(policy, isAllowed ? 'exit 0' : 'exit 101');
    const output = await root.run('dpkg', '--install', '/new.deb');
    const restarted = output.includes('systemctl try-restart');
    findings.check(
      `deb: policy-rc.d ${isAllowed ? 'allows' : 'forbids'} the restart`,
      restarted === isAllowed,
      restarted ? 'restarted' : 'not restarted',
    );
  }
  await root.run('rm', '-r', '/run/systemd/system', systemctl, policy);
}

async function removeDeb(root: DebianRoot, findings: Findings): Promise<void> {
  const wants = '/etc/systemd/system/multi-user.target.wants';
  await root.run('mkdir', '-p', wants);
  await root.run('ln', '-s', UNIT, wants);
  await root.run('ln', '-s', '/dev/null', '/etc/systemd/system/etcd-syncer.service');
  for (const [action, kept] of Object.entries({ remove: [CONFIG, DATA_DIR], purge: [DATA_DIR] })) {
    await root.run('dpkg', `--${action}`, 'etcd-syncer');
    const left = [TREE, UNIT, CONFIG, DATA_DIR].filter(path => existsSync(root.path(path)));
    findings.check(`deb: left after ${action}`, left.join() === kept.join(), left.join(', '));
  }
  const links = await root.run('find', wants, '-name', 'etcd-syncer.service');
  findings.none('deb: links that enable the masked unit', links.split('\n').filter(Boolean));
}

/** Compares the rpm with the installed deb. */
async function inspectRpm(root: DebianRoot, findings: Findings): Promise<void> {
  const file = join(RELEASE, `etcd-syncer-${VERSION}-1.${machine()}.rpm`);
  const files = async (tag: string): Promise<string[]> =>
    (await runCommand(RPM!, ['-qp', `--queryformat=[%{${tag}}  %{FILENAMES}\n]`, file])).split(
      '\n',
    );
  const inRpm = new Set(await files('FILEDIGESTS'));
  const inDeb = await root.run('find', TREE, UNIT, '-type', 'f', '-exec', 'sha256sum', '{}', '+');
  findings.none(
    'rpm: files that differ from the deb',
    inDeb.split('\n').filter(line => !inRpm.has(line)),
  );
  const flags = (await files('FILEFLAGS:fflags')).find(line => line.endsWith(` ${CONFIG}`)) ?? '';
  findings.check('rpm: the configuration is %config(noreplace)', flags.startsWith('cn '), flags);
}

async function installTarball(root: DebianRoot): Promise<Installation> {
  const [tree, configFile] = ['/opt/etcd syncer', '/srv/standby config.yaml'];
  const upgrade = (): Promise<void> => unpackTarball(ARCH, root.path(tree));
  await unpackTarball(ARCH, root.path(tree));
  const cli = root.command(`ETCD_SYNCER_CONFIG=${configFile}`, `${tree}/bin/etcd-syncer`);
  return {
    name: 'tarball',
    root: root.path('/'),
    configFile,
    dataDir: '/srv/standby data',
    cli,
    service: [...cli, 'run', '--after-promote'],
    upgrade,
  };
}

async function unpackTarball(arch: string, tree: string): Promise<void> {
  await rm(tree, { recursive: true, force: true });
  await mkdir(tree);
  const file = join(RELEASE, `etcd-syncer-${VERSION}-linux-${arch}.tar.gz`);
  await runCommand('tar', ['-xzf', file, '--strip-components=1'], { cwd: tree });
}
