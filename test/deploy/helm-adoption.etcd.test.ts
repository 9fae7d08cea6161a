// @module-tag ci

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { freePortRange } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';
import { headerOf, OrdinaryPair } from '../replica/kit/ordinary-pair.ts';
import { render, temporaryFolder } from './helm.ts';
import { podOf } from './helm-pod.ts';

const PEER_PORTS = 13;
const LIFE_MS = 480_000;
const WAIT_MS = 90_000;

/** Runs the program with a pod's configuration, moved to loopback ports and a temporary folder. */
class LocalPod {
  readonly #root = temporaryFolder();
  readonly #ordinal: number;
  readonly #port: number;
  #variables: Record<string, string> = {};
  #service: Program | undefined;

  private constructor(ordinal: number, port: number) {
    this.#ordinal = ordinal;
    this.#port = port;
    writeFileSync(join(this.#root, 'token'), 'the-token-of-all-pods', { mode: 0o600 });
    onTestFinished(async () => void (await this.#service?.kill()));
  }

  static async create(ordinal: number): Promise<LocalPod> {
    return new LocalPod(ordinal, await freePortRange(PEER_PORTS + 1));
  }

  configure({ a, b }: OrdinaryPair, mode: string): void {
    const all = render({ mode, source: a.endpoints, destination: b.endpoints });
    const { file, variables } = JSON.parse(
      JSON.stringify(podOf(all, this.#ordinal))
        .replaceAll(/[\w.-]+:2390\b/g, `127.0.0.1:${this.#port}`)
        .replaceAll(/[\w.-]+:9380\b/g, `127.0.0.1:${this.#port + PEER_PORTS}`)
        .replaceAll(/\/(config|data|operator)\//g, `${this.#root}/`),
    );
    writeFileSync(variables.ETCD_SYNCER_CONFIG, file.join('\n'));
    this.#variables = variables;
  }

  /** Resolves once the readiness probe passes. */
  async start(): Promise<void> {
    this.#service = new Program(['run'], this.#variables);
    const url = `${this.#variables.ETCD_SYNCER_INSTANCE_URL}/readyz?promoted=ok`;
    await until(async () => (await fetch(url)).ok, 'readiness', WAIT_MS).catch((cause: unknown) => {
      throw new Error(this.#service?.stderr.slice(-4_000), { cause });
    });
  }

  async stop(): Promise<void> {
    await this.#service?.kill('SIGTERM');
  }

  removeData(): void {
    rmSync(join(this.#root, 'etcd-syncer'), { recursive: true });
  }

  async exec(...args: string[]): Promise<string> {
    await using program = new Program(args, this.#variables);
    expect(await program.exited(), program.stdout + program.stderr).toBe(0);
    return program.stdout;
  }

  async switchOver(): Promise<void> {
    await until(async () => !!(await this.exec('switchover', '--dry-run')), 'a dry run', WAIT_MS);
    await this.exec('switchover', '--yes');
  }
}

async function install(pair: OrdinaryPair, mode: string): Promise<readonly [LocalPod, LocalPod]> {
  await pair.a.etcdctl(['put', 'first', 'x']);
  const pods = [await LocalPod.create(0), await LocalPod.create(1)] as const;
  for (const pod of pods) pod.configure(pair, mode);
  return pods;
}

describe("with the chart's configuration", { tags: ['helm'] }, () => {
  nightlyTest('foreign-program')(
    'a standby is adopted, switches over with one pod and with two, and is released',
    async () => {
      await using pair = await OrdinaryPair.start({ programs: await binariesFor('3.6'), size: 1 });
      const [first, second] = await install(pair, 'replica');
      await first.start();
      await first.switchOver();
      await pair.expectReplication(pair.b);

      await second.start();
      await second.switchOver();
      await pair.expectReplication(pair.a);

      await second.stop();
      await first.stop();
      await first.exec('leave', '--release-standby');
      await pair.b.etcdctl(['put', 'released', 'x']);
    },
    LIFE_MS,
  );

  nightlyTest('foreign-program')(
    'a mirror is converted, although another pod was active last',
    async () => {
      await using pair = await OrdinaryPair.start({ programs: await binariesFor('3.6'), size: 1 });
      const [first, second] = await install(pair, 'mirror');
      await second.start();
      await first.start();
      for (const pod of [first, second]) {
        await pod.stop();
        pod.configure(pair, 'replica');
      }
      const adopt = ['adopt', `--overwrite=${(await headerOf(pair.b)).id}`, '--yes'];
      await expect(first.exec(...adopt)).rejects.toThrow('the primary has another learner');
      await second.exec('leave');
      await first.exec(...adopt);
      second.removeData();
      await Promise.all([first.start(), second.start()]);
      await pair.expectReplication(pair.a);
    },
    LIFE_MS,
  );
});
