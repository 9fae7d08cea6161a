// @module-tag nightly
// @module-tag foreign-program
// @module-tag zookeeper

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { killOnExit } from '../../../kit/at-end.ts';
import { until } from '../../../kit/until.ts';
import { dubboJars, JAVA } from './kit/jars.ts';
import { RegistryPair } from './kit/registry-pair.ts';

const SOURCE = fileURLToPath(new URL('kit/Dubbo.java', import.meta.url));
const SERVICE = 'com.example.Greeter';
const PROVIDER = `dubbo://10.0.0.5:20880/${SERVICE}?application=demo&dynamic=true&interface=${SERVICE}&side=provider&tag=a~b*c d`;
const CONSUMER = `consumer://10.0.0.9/${SERVICE}?application=c&interface=${SERVICE}&category=providers&side=consumer&check=false`;
/** Longer than any change takes to reach a consumer. */
const QUIET_MS = 5_000;

/** The registry client of a Dubbo 2.7 provider or consumer. */
class DubboProcess implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  output = '';

  constructor(jars: string, home: string, ...args: readonly string[]) {
    const options = [
      '--add-opens=java.base/java.lang=ALL-UNNAMED',
      '-Dorg.slf4j.simpleLogger.defaultLogLevel=off',
      `-Duser.home=${home}`,
    ];
    this.#child = spawn(JAVA ?? 'java', [...options, '-cp', join(jars, '*'), SOURCE, ...args], {
      stdio: ['pipe', 'pipe', 'ignore'],
    });
    killOnExit(this.#child);
    this.#child.stdout?.on('data', chunk => {
      this.output += chunk;
    });
    this.#ended = once(this.#child, 'close');
  }

  async waitForOutput(text: string): Promise<void> {
    await until(() => this.output.includes(text), `Dubbo to print "${text}"`);
  }

  /** Shuts the process down gracefully. */
  async leave(): Promise<void> {
    this.#child.stdin?.end();
    await this.#ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
}

test('a Dubbo consumer on etcd finds a ZooKeeper provider, keeps it through a ZooKeeper outage, sees it leave, and can move back', async () => {
  const jars = await dubboJars();
  await using pair = await RegistryPair.start({ args: ['--prefix=/dubbo'], tickTime: 1_000 });
  const { ensemble, destination, syncer } = pair;
  const [server] = ensemble.servers;
  const zooKeeper = `zookeeper://127.0.0.1:${server?.clientPort}`;
  const etcd = `etcd3://${new URL(destination.endpoints[0] ?? '').host}`;
  await using provider = new DubboProcess(jars, ensemble.dir, 'register', zooKeeper, PROVIDER);
  await provider.waitForOutput('ready');
  syncer.start();
  await syncer.caughtUp();
  await using consumer = new DubboProcess(jars, ensemble.dir, 'subscribe', etcd, CONSUMER);
  await consumer.waitForOutput('told dubbo://10.0.0.5:20880/');
  await consumer.waitForOutput('ready');
  const before = consumer.output;
  await server?.stop();
  await sleep(QUIET_MS);
  expect(consumer.output).toBe(before);
  server?.start();
  await ensemble.ready();
  await syncer.caughtUp();
  await provider.leave();
  await consumer.waitForOutput('told empty://');
  consumer.output = '';
  await using again = new DubboProcess(jars, ensemble.dir, 'register', zooKeeper, PROVIDER);
  await again.waitForOutput('ready');
  await consumer.waitForOutput('told dubbo://10.0.0.5:20880/');
  await consumer.leave();
  await using back = new DubboProcess(jars, ensemble.dir, 'subscribe', zooKeeper, CONSUMER);
  await back.waitForOutput('told dubbo://10.0.0.5:20880/');
});
