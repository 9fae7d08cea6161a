// Builds the images that the pods run. The node has no registry, so they are handed over as archives.
import { existsSync, realpathSync } from 'node:fs';
import { cp, mkdir, rename, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { unpackFromNpm } from '../../../scripts/package/fetch.ts';
import { NODE_VERSION, PLATFORMS } from '../../../scripts/package/pins.ts';
import { cacheFolder } from '../../kit/binaries.ts';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { findProgram } from '../../kit/find-program.ts';
import { runCommand } from '../../kit/run-command.ts';
import { DebianRoot } from '../packages/debian-root.ts';
import { program } from './tools.ts';

/** The base image to pull, such as the Dockerfile's default. Without it, a stand-in is made. */
export const NODE_IMAGE = process.env.NODE_IMAGE || undefined;

const STAND_IN = 'localhost/node-stand-in';
const STAND_IN_FILES = join(cacheFolder(), `../images/bookworm-node-${NODE_VERSION}.tar`);
export const BASE_DESCRIPTION =
  NODE_IMAGE ??
  `a STAND-IN made of Debian 12 and Node.js ${NODE_VERSION}; set NODE_IMAGE to pull a real one`;

/** Holds each pod's namespaces, in place of Kubernetes' own pause image. */
export const SANDBOX_IMAGE = 'registry.example/sandbox:1';

export function etcdImage({ version }: EtcdBinaries): string {
  return `registry.example/etcd:${version}`;
}

export class ImageBuilder {
  /** The archive of each image that has been built, by its name. */
  readonly archives = new Map<string, string>();
  readonly #dir: string;
  readonly #base = NODE_IMAGE ?? STAND_IN;

  private constructor(dir: string) {
    this.#dir = dir;
  }

  /** @param dir holds all of the builder's files */
  static async create(dir: string): Promise<ImageBuilder> {
    await mkdir(dir);
    await writeFile(join(dir, 'containers.conf'), `[network]\nnetwork_config_dir = "${dir}/net"\n`);
    const builder = new ImageBuilder(dir);
    if (NODE_IMAGE === undefined) {
      if (!existsSync(STAND_IN_FILES)) await packStandIn();
      await builder.#buildFrom(STAND_IN, dirname(STAND_IN_FILES), [
        'FROM scratch',
        `ADD bookworm-node-${NODE_VERSION}.tar /`,
        'ENV PATH=/usr/local/bin:/usr/bin',
      ]);
    }
    return builder;
  }

  /** Builds `deploy/Dockerfile` of a source tree, with the arguments that the manual gives. */
  async buildProgram(image: string, tree: string, commit: string): Promise<void> {
    await this.#build(image, tree, [
      `--file=${tree}/deploy/Dockerfile`,
      `--ignorefile=${tree}/deploy/Dockerfile.dockerignore`,
      `--build-arg=BUILD_COMMIT=${commit}`,
      `--build-arg=NODE_IMAGE=${this.#base}`,
      ...(await this.#npmSettings()),
    ]);
    await this.#export(image);
  }

  async buildSandbox(): Promise<void> {
    const lines = [`FROM ${this.#base}`, 'ENTRYPOINT ["sleep", "infinity"]'];
    await this.#buildFrom(SANDBOX_IMAGE, this.#dir, lines);
    await this.#export(SANDBOX_IMAGE);
  }

  async buildEtcd(programs: EtcdBinaries): Promise<void> {
    const image = etcdImage(programs);
    if (this.archives.has(image)) return;
    const lines = [
      `FROM ${this.#base}`,
      'COPY etcd etcdctl /usr/local/bin/',
      'ENTRYPOINT ["etcd"]',
    ];
    await this.#buildFrom(image, dirname(realpathSync(programs.etcd)), lines);
    await this.#export(image);
  }

  /** Gives `npm ci` the host's registry and CAs, in mounts that do not become part of the image. */
  async #npmSettings(): Promise<string[]> {
    const registry = (await runCommand('npm', ['config', 'get', 'registry'])).trim();
    const authorities = process.env.NODE_EXTRA_CA_CERTS;
    const npmrc = join(this.#dir, 'npmrc');
    await writeFile(npmrc, `registry=${registry}\n${authorities ? 'cafile=/run/ca.crt\n' : ''}`);
    return [
      `--volume=${npmrc}:/root/.npmrc:ro`,
      ...(authorities ? [`--volume=${authorities}:/run/ca.crt:ro`] : []),
    ];
  }

  async #buildFrom(image: string, context: string, lines: readonly string[]): Promise<void> {
    const file = join(this.#dir, 'Dockerfile');
    await writeFile(file, lines.join('\n'));
    await this.#build(image, context, [`--file=${file}`]);
  }

  async #build(image: string, context: string, flags: readonly string[]): Promise<void> {
    // chroot needs no cgroups, and Docker's format has all of the Dockerfile's instructions.
    const common = ['--isolation=chroot', '--format=docker', `--tag=${image}`];
    await this.#buildah('build', ...common, ...flags, context);
  }

  async #export(image: string): Promise<void> {
    const archive = join(this.#dir, `${this.archives.size}.tar`);
    await this.#buildah('push', image, `docker-archive:${archive}:${image}`);
    this.archives.set(image, archive);
  }

  /** In namespaces of its own, buildah can leave no mounts, processes or files behind. */
  async #buildah(...args: readonly string[]): Promise<void> {
    const unshare = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'];
    // It has a cache at a fixed path.
    const hideCache = ['sh', '-c', 'mount -t tmpfs tmpfs /var/lib && exec "$@"', 'sh'];
    const storage = [`--root=${this.#dir}/storage`, `--runroot=${this.#dir}/run`];
    const buildah = [program('buildah'), '--storage-driver=overlay', ...storage, ...args];
    const env = {
      ...process.env,
      TMPDIR: this.#dir,
      CONTAINERS_CONF: `${this.#dir}/containers.conf`,
    };
    await runCommand('setpriv', ['--pdeathsig=KILL', ...unshare, ...hideCache, ...buildah], {
      env,
    });
  }
}

/** Caches what the Dockerfile needs of its base: Debian, the packages' Node.js, and the host's npm. */
async function packStandIn(): Promise<void> {
  const platform = PLATFORMS.find(({ cpu }) => cpu === process.arch);
  const npm = findProgram('NPM_BIN', ['npm']);
  if (platform === undefined || npm === undefined)
    throw new Error('the stand-in needs npm, on amd64 or arm64: set NODE_IMAGE');
  await using root = await DebianRoot.create();
  const node = `node-linux-${platform.cpu}@${NODE_VERSION}`;
  await unpackFromNpm(node, platform.nodeIntegrity, root.path('/usr/local'));
  const npmPackage = join(realpathSync(npm), '../..');
  await cp(npmPackage, root.path('/usr/local/lib/npm'), { recursive: true, dereference: true });
  await symlink('../lib/npm/bin/npm-cli.js', root.path('/usr/local/bin/npm'));
  await mkdir(dirname(STAND_IN_FILES), { recursive: true });
  const unused = ['./dev/*', './var/cache/apt', './var/lib/apt', './usr/share/locale'];
  await runCommand('tar', [
    ...['--create', `--file=${STAND_IN_FILES}.new`, `--directory=${root.path('/')}`],
    ...unused.map(path => `--exclude=${path}`),
    '.',
  ]);
  await rename(`${STAND_IN_FILES}.new`, STAND_IN_FILES);
}
