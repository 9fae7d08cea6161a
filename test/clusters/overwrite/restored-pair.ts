import { cpSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';
import type { Status } from '../../../src/server/status/status.ts';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { forEachKey } from '../../kit/bulk.ts';
import { EtcdCluster, type EtcdMember } from '../../kit/cluster.ts';
import { logFlags } from '../../kit/log-flags.ts';
import { freePortRange } from '../../kit/ports.ts';
import { outputOf, Program } from '../../kit/program.ts';
import { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { BUMP, backUp, restoredWith } from '../../replication/recoveries.ts';

export interface Row {
  readonly configuration: 'raft' | 'watch' | 'replica';
  readonly accident:
    | 'restored'
    | 'restored with a bump'
    | 'rolled back'
    | 'forced'
    | 'emptied'
    | 'rebuilt under a new ID';
  /** One that is down was killed, so its local copy may lack the last writes that the standby has. */
  readonly service: 'runs' | 'is stopped' | 'is down' | 'loses its disk';
}

const OLDER = { '/app/changed': 'old', '/app/deleted': 'old', '/app/kept': 'old' };
export const NEWER = { '/app/added': 'new', '/app/changed': 'new', '/app/kept': 'old' };

export const FAIL_OVER = /`etcd-syncer (promote --accept-loss[^`]*)`/;
const FOLLOW = /`etcd-syncer ((?:resync|adopt --overwrite=[0-9a-f]+\b)[^`]*)`/;
const PUT_BACK = /`etcd-syncer (undo --saved=[^`]*)`/;

const LOG_ENTRIES = 20;
/** The restored primary's own clients write these, until it has passed the standby and its log. */
const LATER_KEYS = 100;
const SETTLE_MS = 120_000;

/** A pair whose primary has lost writes that the standby has, and an operator who follows `status`. */
export class RestoredPair implements AsyncDisposable {
  readonly #primary: EtcdCluster;
  readonly #standby: EtcdCluster;
  readonly #syncer: Syncer;
  readonly #config: string;

  private constructor(primary: EtcdCluster, standby: EtcdCluster, syncer: Syncer, config: string) {
    this.#primary = primary;
    this.#standby = standby;
    this.#syncer = syncer;
    this.#config = config;
  }

  /** @param main replaces the service's program */
  static async start(programs: EtcdBinaries, row: Row, main?: string): Promise<RestoredPair> {
    const [primary, standby] = await EtcdCluster.startBoth(
      { programs, flags: logFlags(programs, LOG_ENTRIES) },
      { programs },
    );
    const config = join(dirname(memberOf(primary).dataDir), 'config.yaml');
    const syncer = await Syncer.create([`--config=${config}`], main ? { main } : {});
    const pair = new RestoredPair(primary, standby, syncer, config);
    try {
      await pair.#configure(row);
      await pair.#loseWrites(programs, row);
      return pair;
    } catch (error) {
      await pair[Symbol.asyncDispose]();
      throw error;
    }
  }

  /**
   * Restarts the service as systemd does. Returns what `status` says once it has stopped for the
   * operator, or undefined if it has made the standby follow the primary.
   */
  async runUntilSettled(): Promise<string | undefined> {
    for (;;) {
      if (!this.#syncer.isRunning) this.#syncer.start();
      await this.#until(async () => !this.#syncer.isRunning || (await this.#hasFollowed()));
      if (this.#syncer.isRunning) return undefined;
      const advice = await this.#status();
      if (!/SEAT_REMOVED|PEER_REMOVED/.test(advice)) return advice;
    }
  }

  async follow(advice: string): Promise<void> {
    const command = commandIn(advice, FOLLOW);
    await outputOf(command[0] === 'adopt' ? [...command, '--yes'] : command);
    expect(await this.#status()).not.toMatch(FAIL_OVER);
    expect(await this.runUntilSettled()).toBeUndefined();
  }

  /** Runs the command that `status` prints, and expects the writes of both histories at both clusters. */
  async putBack(): Promise<void> {
    await this.untilStatus(({ saves, phase }) => saves !== undefined && phase === 'replicating');
    const apply = [...commandIn(await this.#status('--verbose'), PUT_BACK), '--apply'];
    // The primary has compacted since it went back, so a client may have deleted the missing key.
    await using first = new Program(apply);
    await first.exited();
    expect(first.stderr).toContain('HISTORY_NOT_RESTORED');
    expect(await this.dataAt('primary')).toEqual({ '/app/changed': 'new', '/app/kept': 'old' });
    await outputOf([...apply, '--key=/app/added', '--overwrite-changed']);
    expect(await this.dataAt('primary')).toEqual(NEWER);
    await this.#until(async () => isDeepStrictEqual(await this.dataAt('standby'), NEWER));
    expect(await this.#hasFollowed()).toBe(true);
  }

  async untilStatus(condition: (status: Status) => boolean): Promise<Status> {
    return await this.#syncer.until(each => each.phase === 'replicating' && condition(each));
  }

  async dataAt(side: 'primary' | 'standby', prefix = '/app/'): Promise<Record<string, string>> {
    const cluster = side === 'primary' ? this.#primary : this.#standby;
    const range = { key: btoa(prefix), range_end: btoa(prefix.replace(/\/$/, '0')) };
    const response = await fetch(`${cluster.endpoints[0]}/v3/kv/range`, {
      method: 'POST',
      headers: { connection: 'close' },
      body: JSON.stringify({ ...range, serializable: true }),
    });
    const { kvs = [] } = (await response.json()) as { kvs?: { key: string; value: string }[] };
    return Object.fromEntries(kvs.map(({ key, value }) => [atob(key), atob(value)]));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#syncer[Symbol.asyncDispose]();
    await this.#primary[Symbol.asyncDispose]();
    await this.#standby[Symbol.asyncDispose]();
  }

  async #configure({ configuration }: Row): Promise<void> {
    const first = await freePortRange(12);
    const learner = { join: true, 'listen-peer-urls': this.#syncer.peerListenUrl };
    const options = {
      'source-endpoints': this.#primary.endpoints,
      'dest-endpoints': this.#standby.endpoints,
      'data-dir': this.#syncer.dataDir,
      'http-listen': this.#syncer.httpListen,
      ...{
        raft: learner,
        watch: { source: 'watch' },
        replica: { ...learner, mode: 'replica', 'virtual-member-ports': `${first}-${first + 11}` },
      }[configuration],
    };
    writeFileSync(this.#config, JSON.stringify(options));
  }

  async #loseWrites(programs: EtcdBinaries, { accident, service }: Row): Promise<void> {
    const primary = this.#primary;
    const member = memberOf(primary);
    for (const [key, value] of Object.entries(OLDER)) await primary.etcdctl(['put', key, value]);
    this.#syncer.start();
    await this.#syncer.caughtUp();
    const backup = await backUp(primary);
    const olderDisk = `${member.dataDir}.older`;
    const usesOlderDisk = accident === 'rolled back' || accident === 'forced';
    if (usesOlderDisk) {
      await member.stop();
      cpSync(member.dataDir, olderDisk, { recursive: true });
      member.start();
      await primary.ready();
    }
    await primary.etcdctl(['put', '/app/changed', 'new']);
    await primary.etcdctl(['del', '/app/deleted']);
    await primary.etcdctl(['put', '/app/added', 'new']);
    await this.#until(async () => '/app/added' in (await this.dataAt('standby')));

    // A running service must not see the primary before that has passed the standby.
    if (service === 'runs') this.#syncer.signal('SIGSTOP');
    else await this.#syncer.kill(service === 'is stopped' ? 'SIGTERM' : 'SIGKILL');
    if (service === 'loses its disk') rmSync(this.#syncer.dataDir, { recursive: true });
    if (usesOlderDisk || accident === 'emptied') {
      await member.stop('SIGKILL');
      rmSync(member.dataDir, { recursive: true });
      if (usesOlderDisk) renameSync(olderDisk, member.dataDir);
      member.start(accident === 'forced' ? ['--force-new-cluster'] : []);
    } else {
      const token = accident === 'rebuilt under a new ID' ? () => 'rebuilt' : undefined;
      const flags = accident === 'restored with a bump' ? BUMP : [];
      await restoredWith(programs, token, flags)(primary, backup);
    }
    await primary.ready();
    await forEachKey({ endpoints: primary.endpoints, from: 0, to: LATER_KEYS }, (client, number) =>
      client.put(`/later/${number}`).value('v').exec(),
    );
    const { header } = JSON.parse(await primary.etcdctl(['get', 'x', '-w', 'json']));
    await primary.etcdctl(['compact', `${header.revision}`]);
    if (service === 'runs') this.#syncer.signal('SIGCONT');
  }

  async #hasFollowed(): Promise<boolean> {
    return Object.keys(await this.dataAt('standby', '/later/')).length === LATER_KEYS;
  }

  async #status(...flags: string[]): Promise<string> {
    await using program = new Program(['status', `--config=${this.#config}`, ...flags]);
    await program.exited();
    return program.stdout + program.stderr;
  }

  async #until(condition: () => Promise<boolean>): Promise<void> {
    await until(condition, 'the service', SETTLE_MS).catch(cause => {
      throw new Error(this.#syncer.output.slice(-3_000), { cause });
    });
  }
}

function memberOf({ members }: EtcdCluster): EtcdMember {
  return members[0] as EtcdMember;
}

function commandIn(text: string, pattern: RegExp): string[] {
  const [, command] = pattern.exec(text.replaceAll(/\s*\\?\n\s*/g, ' ')) ?? [];
  if (command === undefined) throw new Error(`no command like ${pattern} in:\n${text}`);
  return command.split(' ');
}
