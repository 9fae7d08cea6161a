// Assembles the directory that the tarball holds, and that the deb and rpm install.
import { cp, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import lock from '../../package-lock.json' with { type: 'json' };
import { runCommand } from '../../test/kit/run-command.ts';
import { LICENSE_SEPARATOR, licenseOf } from '../bundle.mjs';
import { adaptManual } from '../packaged-manual.mjs';
import { unpackFromNpm } from './fetch.ts';
import { withDependencies } from './lock-file.ts';
import { NODE_VERSION, type Platform } from './pins.ts';

export const ROOT = join(import.meta.dirname, '../..');

const PROJECT_FILES = ['package.json', ...manifest.files.filter(name => !name.startsWith('!'))];
export const UNITS = ['etcd-syncer', 'etcd-syncer-gateway', 'etcd-syncer-kit'].flatMap(name => [
  `${name}.service`,
  `${name}@.service`,
]);
const LICENSES = 'THIRD-PARTY-LICENSES.txt';

/** The packages that the bundle loads from node_modules. */
const UNBUNDLED = ['lmdb', 'sorted-btree'];
/** The licenses of the C libraries in lmdb's binary, relative to its `dependencies` directory. */
const LINKED_LICENSES = [
  'lmdb/libraries/liblmdb/COPYRIGHT',
  'lmdb/libraries/liblmdb/LICENSE',
  'lz4/lib/LICENSE',
];

export async function assembleTree(tree: string, platform: Platform): Promise<void> {
  for (const name of PROJECT_FILES)
    await cp(join(ROOT, name), join(tree, name), { recursive: true, dereference: true });
  adaptManual(tree);
  await addLauncher(tree);
  await addCompletions(tree);
  const licenses = [
    await readFile(join(tree, 'dist', LICENSES), 'utf8'),
    ...(await addModules(tree, platform)),
    await addNode(tree, platform),
  ];
  await writeFile(join(tree, LICENSES), `${licenses.join(LICENSE_SEPARATOR)}\n`);
  await rm(join(tree, 'dist', LICENSES));
  // The service's user must be able to read everything, whatever the umask of the checkout was.
  await runCommand('chmod', ['-R', 'u=rwX,go=rX', tree]);
}

/** Makes a unit, which is written for an installation from source, run the launcher instead. */
export function packagedUnit(unit: string): string {
  return unit.replace(
    /^ExecStart=.*?main\.js /m,
    'ExecStart=/usr/lib/etcd-syncer/bin/etcd-syncer ',
  );
}

async function addLauncher(tree: string): Promise<void> {
  await cp(join(ROOT, 'deploy/package/etcd-syncer.sh'), join(tree, 'bin/etcd-syncer'));
  for (const unit of UNITS.map(name => join(tree, 'deploy/systemd', name)))
    await writeFile(unit, packagedUnit(await readFile(unit, 'utf8')));
}

async function addCompletions(tree: string): Promise<void> {
  const script = (shell: string): Promise<string> =>
    runCommand(process.execPath, [join(ROOT, 'dist/cli/main.js'), 'completion', shell]);
  const folder = join(tree, 'completions');
  await mkdir(folder);
  for (const shell of ['bash', 'fish'])
    await writeFile(join(folder, `etcd-syncer.${shell}`), await script(shell));
  // zsh loads the file at the first Tab, so it must also call the completion that it registers.
  const zsh = `#compdef etcd-syncer\n${await script('zsh')}eval "$_comps[etcd-syncer]"\n`;
  await writeFile(join(folder, '_etcd-syncer'), zsh);
}

/** Returns the license texts of what it adds. */
async function addModules(tree: string, { cpu }: Platform): Promise<string[]> {
  const native = `@lmdb/lmdb-linux-${cpu}`;
  const licenses: string[] = [];
  for (const { spec, integrity, path } of withDependencies(lock.packages, [...UNBUNDLED, native])) {
    await unpackFromNpm(spec, integrity, join(tree, path));
    licenses.push(licenseOf(join(tree, path)));
  }
  const sources = join(tree, 'node_modules/lmdb/dependencies');
  for (const path of LINKED_LICENSES)
    licenses.push(
      `Linked into ${native}: ${path}\n\n${await readFile(join(sources, path), 'utf8')}`,
    );
  await rm(sources, { recursive: true });
  // The other binaries are for musl, or for one older version of Node.js each.
  const binaries = join(tree, 'node_modules', native);
  for (const name of await readdir(binaries))
    if (name.endsWith('.node') && name !== 'node.napi.glibc.node') await rm(join(binaries, name));
  return licenses;
}

/** Returns the license text. Node.js stays out of bin/, which users may add to their PATH. */
async function addNode(tree: string, { cpu, nodeIntegrity }: Platform): Promise<string> {
  const unpacked = join(tree, 'libexec/unpacked');
  await unpackFromNpm(`node-linux-${cpu}@${NODE_VERSION}`, nodeIntegrity, unpacked);
  await rename(join(unpacked, 'bin/node'), join(tree, 'libexec/node'));
  const license = licenseOf(unpacked);
  await rm(unpacked, { recursive: true });
  return license;
}
