// @module-tag ci

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { describeActions } from '../../src/base/errors/error-advice.ts';
import { ERROR_CODES } from '../../src/base/errors/error-codes.ts';
import { shellQuote } from '../../src/base/util/shell-quote.ts';
import { completeEtcdctl } from '../../src/clusters/etcdctl-commands.ts';
import { loadConfig } from '../../src/config/load.ts';
import type { Status } from '../../src/server/status/status.ts';
import { withCompleteCommands } from '../../src/server/status/text/suggestions.ts';
import { binariesFor } from '../kit/binaries.ts';
import { CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { MAIN, NO_LOCAL_SERVICES, servicesUnder } from '../kit/main-file.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import type { Syncer, SyncerOptions } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { expectShort } from '../kit/words.ts';

const programs = await binariesFor('3.6');

/** Signs that a command did not find the service, or lacked an option. */
const MISDIRECTED = /HTTP_FORBIDDEN|STATUS_UNREACHABLE|DATA_DIR|CONFIG_|command ignores|^error: /m;
const CHANGES_ROLES = /^etcd-syncer (promote|rehearse|failback|switchover)\b(?!.*--dry-run)/;

/** Pastes commands into a shell that knows nothing about the service. */
class Operator implements Disposable {
  readonly #folder = new CertificateFolder();

  constructor() {
    const script = `#!/bin/sh\nexec ${shellQuote(process.execPath)} ${shellQuote(MAIN)} "$@"\n`;
    chmodSync(this.#folder.write('etcd-syncer', script), 0o700);
  }

  /** The service's directory needs quoting, and only this operator can find it. */
  get syncerOptions(): SyncerOptions {
    const dataDir = this.#folder.path("it's data");
    mkdirSync(dataDir, { mode: 0o700 });
    return { dataDir };
  }

  async paste(line: string, findsService = false): Promise<{ code: number; output: string }> {
    const { dir } = this.#folder;
    const env = {
      PATH: `${dir}:${dirname(programs.etcdctl)}`,
      ...(findsService ? servicesUnder(dir) : NO_LOCAL_SERVICES),
    };
    const shell = spawn('/bin/sh', ['-c', `${line} 2>&1`], { cwd: dir, env });
    const [output, [code]] = await Promise.all([text(shell.stdout), once(shell, 'close')]);
    return { code, output };
  }

  /** Runs a command that has no flag to find the service with, and returns its output. */
  async type(line: string): Promise<string> {
    const { code, output } = await this.paste(`etcd-syncer ${line}`, true);
    expect(code, output).toBe(0);
    return output;
  }

  /** Runs each of the program's commands. One that would change the state is run as a dry run. */
  async tryAll(commands: Iterable<string>): Promise<void> {
    for (const command of new Set(commands)) {
      expect(command).not.toMatch(/=(SOURCE|DESTINATION)\b/);
      if (!command.startsWith('etcd-syncer ')) continue;
      expect(command).toMatch(/ --data-dir=| explain /);
      if (command.includes(' explain ')) continue;
      const line = CHANGES_ROLES.test(command) ? `${command} --dry-run` : command;
      expect((await this.paste(line)).output, line).not.toMatch(MISDIRECTED);
    }
  }

  /** Waits until the status suggests a command, tries all that it suggests, and returns that one. */
  async untilSuggested(syncer: Syncer, wanted: RegExp): Promise<string> {
    let commands: readonly string[] = [];
    await until(async () => {
      commands = suggestionsOf(await syncer.status());
      return commands.some(command => wanted.test(command));
    }, `the status to suggest ${wanted}`);
    await this.tryAll(commands);
    return commands.find(command => wanted.test(command)) ?? '';
  }

  async succeed(line: string): Promise<string> {
    const { code, output } = await this.paste(line);
    expect(code, `${line}\n${output}`).toBe(0);
    return output;
  }

  [Symbol.dispose](): void {
    this.#folder[Symbol.dispose]();
  }
}

function commandsIn(output: string): string[] {
  return [...output.matchAll(/`((?:etcd-syncer|etcdctl) [^`]+)`/g)].map(([, line = '']) => line);
}

function suggestionsOf(status: Status): string[] {
  expectShort([{ text: status.verdict?.text }, ...(status.promotion?.warnings ?? [])]);
  const texts: string[] = [];
  JSON.stringify(status, (_, value) => {
    if (typeof value === 'string') texts.push(value);
    return value;
  });
  return texts.flatMap(commandsIn);
}

/** Goes through a rehearsal, a failover and a failback. Returns the report of the failover. */
async function followAdvice(operator: Operator, syncer: Syncer, source: EtcdCluster) {
  await operator.tryAll(commandsIn(await operator.type('rehearse --yes')));
  await operator.succeed(`${await operator.untilSuggested(syncer, /rehearse --end/)} --yes`);
  await syncer.caughtUp();

  await Promise.all(source.members.map(member => member.stop('SIGKILL')));
  const checkSource = await operator.untilSuggested(syncer, /^etcdctl .*endpoint status/);
  const dryRun = await operator.untilSuggested(syncer, /--accept-loss --dry-run/);
  const report = await operator.succeed(dryRun.replace(' --dry-run', ''));
  expect(report).not.toMatch(/^\{/m);
  await operator.tryAll(commandsIn(report));

  await syncer.kill('SIGTERM');
  syncer.start(['--after-promote']);
  await syncer.until(({ phase }) => phase === 'promoted');
  const failback = await operator.untilSuggested(syncer, /^etcd-syncer failback/);
  for (const member of source.members) member.start();
  await source.leader();
  expect(await operator.succeed(checkSource)).toContain(source.endpoints[0]);

  await until(async () => (await operator.paste(`${failback} --dry-run`)).code === 0, 'readiness');
  const meanwhile = new Set<string>();
  const failingBack = operator.succeed(`${failback} --yes`);
  const following = syncer.until(status => {
    for (const command of suggestionsOf(status)) meanwhile.add(command);
    return (status.direction ?? status.switchover)?.reversed === true;
  });
  const [output] = await Promise.all([failingBack, following]);
  await syncer.caughtUp();
  await operator.tryAll([...meanwhile, ...commandsIn(output)]);
  return report;
}

nightlyTest('drill')(
  'mirror mode: the suggested commands work as printed',
  async () => {
    using operator = new Operator();
    const { syncerOptions } = operator;
    await using pair = await Pair.start({
      ...{ source: programs, destination: programs, syncerOptions },
      syncerArgs: ['--join', '--prefix=/app/', '--dest-prefix=/copy/'],
    });
    const { source, syncer } = pair;
    await source.etcdctl(['put', '/app/key', '1']);
    await source.etcdctl(['put', '/other', '1']);
    syncer.start();
    await syncer.caughtUp();
    expect(await operator.type('check')).toContain('No differences');
    expect(JSON.parse(await operator.type('status -w json'))).toMatchObject({
      phase: 'replicating',
    });
    await followAdvice(operator, syncer, source);
  },
  480_000,
);

test('mirror mode: the commands for held changes release keys, and list them', async () => {
  using operator = new Operator();
  const { syncerOptions } = operator;
  await using pair = await Pair.start({ source: programs, destination: programs, syncerOptions });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.source.etcdctl(['user', 'add', 'root:secret']);
  await pair.source.etcdctl(['auth', 'enable']);
  // Trying the suggestion settles the change that keys wait for.
  await operator.untilSuggested(pair.syncer, /auth settle/);
  await pair.syncer.until(({ auth_held }) =>
    auth_held.some(({ subject }) => subject === 'auth:open'),
  );
  expect(await operator.type('auth held')).toMatch(/^auth\tAUTH_HELD/m);
  expect(commandsIn(pair.syncer.output).join()).toContain('auth held --data-dir=');
});

test('the etcdctl commands in the advice of every error run at the cluster that they name', async () => {
  using operator = new Operator();
  await using source = await EtcdCluster.start({ programs });
  await using destination = await EtcdCluster.start({ programs });
  const config = loadConfig(
    { sourceEndpoints: source.endpoints.join(), destEndpoints: destination.endpoints.join() },
    {},
  );
  const advice = Object.values(ERROR_CODES).flatMap(error => commandsIn(describeActions(error)));
  const commands = new Set(advice.filter(line => /=(SOURCE|DESTINATION)\b(?!.* ID$)/.test(line)));
  expect(commands.size).toBeGreaterThan(5);
  for (const command of commands) {
    const [completed = ''] = commandsIn(completeEtcdctl(`\`${command}\``, config, false));
    const output = await operator.succeed(completed);
    const { endpoints } = command.includes('=SOURCE') ? source : destination;
    if (!/ (alarm|get) /.test(command)) expect(output, command).toContain(endpoints[0]);
  }
});

test('replica mode: a standby that is configured by its peer URLs is named by its client URLs', async () => {
  using operator = new Operator();
  await using pair = await ReplicaPair.start({ programs, syncerOptions: operator.syncerOptions });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const status = await pair.syncer.until(
    status => status.member_lists?.destination.members[0]?.url !== undefined,
  );
  const advised = { ...status, hint: '`etcdctl --endpoints=DESTINATION endpoint status`' };
  const completed = withCompleteCommands(advised, loadConfig({}, {}));
  const command = suggestionsOf(completed).find(line => line.includes('endpoint status')) ?? '';
  expect(await operator.succeed(command)).toContain(pair.members[0]?.clientUrl);
});
