import { expect } from 'vitest';
import { type ClusterOptions, EtcdCluster } from '../../kit/cluster.ts';
import { freePortRange } from '../../kit/ports.ts';
import { Program } from '../../kit/program.ts';
import { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';

/** Two ordinary clusters, and instances with the short form of replica mode's options. */
export class OrdinaryPair {
  readonly a: EtcdCluster;
  readonly b: EtcdCluster;
  /** The options that all instances share. */
  readonly args: string[];
  readonly #instances: Syncer[] = [];
  #writes = 0;

  private constructor(a: EtcdCluster, b: EtcdCluster) {
    this.a = a;
    this.b = b;
    const endpoints = [`--source-endpoints=${a.endpoints}`, `--dest-endpoints=${b.endpoints}`];
    this.args = ['--mode=replica', '--join', ...endpoints];
  }

  static async start(a: ClusterOptions, b = a): Promise<OrdinaryPair> {
    return new OrdinaryPair(...(await EtcdCluster.startBoth(a, b)));
  }

  async createInstance(scheme = 'http'): Promise<Syncer> {
    const peerUrl = `${scheme}://127.0.0.1:${await freePortRange(13)}`;
    const instance = await Syncer.create(this.args, { peerUrl });
    this.#instances.push(instance);
    return instance;
  }

  /** Runs a command with an instance's options. */
  async run({ dataDir, peerUrl, httpAddress }: Syncer, ...args: string[]) {
    const own = [
      `--data-dir=${dataDir}`,
      `--listen-peer-urls=${peerUrl}`,
      `--http-listen=${httpAddress}`,
    ];
    const given = args.map(arg => arg.split('=')[0]);
    const shared = this.args.filter(arg => !given.includes(arg.split('=')[0]));
    await using program = new Program([...args, ...own, ...shared]);
    const code = await program.exited();
    return { code, stdout: program.stdout, output: program.stdout + program.stderr };
  }

  async succeed(instance: Syncer, ...args: string[]): Promise<string> {
    const { code, stdout, output } = await this.run(instance, ...args);
    const logs = this.#instances.map(each => each.output.slice(-3_000));
    expect(code, [output, ...logs].join('\n\n')).toBe(0);
    return stdout;
  }

  /** Waits until the dry run passes, and then runs the operation. */
  async operate(instance: Syncer, operation: 'switchover' | 'failback'): Promise<void> {
    await until(async () => !!(await this.succeed(instance, operation, '--dry-run')), operation);
    await this.succeed(instance, operation, '--yes');
  }

  /** The command must fail with `cause`, and change neither data nor members. */
  async expectRefusal(instance: Syncer, cause: string, ...args: string[]) {
    const before = await this.describe();
    const { code, output } = await this.run(instance, ...args);
    expect(output).toContain(cause);
    expect(code, output).toBe(3);
    expect(await this.describe()).toEqual(before);
  }

  /** Needs a leader in both clusters. */
  async describe(): Promise<string[]> {
    const read = async (cluster: EtcdCluster) =>
      `${(await headerOf(cluster)).revision} ${await cluster.etcdctl(['member', 'list'])}`;
    return [await read(this.a), await read(this.b)];
  }

  /** Writes at `primary`, and waits until every member of both clusters has the same hash. */
  async expectReplication(primary: EtcdCluster): Promise<void> {
    await primary.etcdctl(['put', `key-${++this.#writes}`, 'value']);
    const areEqual = async () =>
      new Set([...(await hashesOf(this.a)), ...(await hashesOf(this.b))]).size === 1;
    await until(areEqual, 'equal hashes', 90_000).catch((cause: unknown) => {
      throw new Error(this.#instances.map(each => each.output.slice(-4_000)).join('\n'), { cause });
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const part of [...this.#instances, this.a, this.b]) await part[Symbol.asyncDispose]();
  }
}

/** Each member's revision and hash. */
export async function hashesOf(cluster: EtcdCluster): Promise<string[]> {
  return JSON.parse(await cluster.etcdctl(['endpoint', 'hashkv', '-w', 'json'])).map(
    ({ HashKV }: { HashKV: { hash: number; header: { revision: number } } }) =>
      `${HashKV.header.revision} ${HashKV.hash}`,
  );
}

export async function headerOf(cluster: EtcdCluster): Promise<{ id: string; revision: number }> {
  const fields = await cluster.etcdctl(['get', 'any', '-w', 'fields']);
  const [id = '', revision] = ['ClusterID', 'Revision'].map(
    name => new RegExp(`"${name}" : (\\d+)`).exec(fields)?.[1],
  );
  return { id: BigInt(id).toString(16), revision: Number(revision) };
}
