import { ok } from 'node:assert/strict';
import { join } from 'node:path';
import { FaultLink } from '../../kit/fault-link.ts';
import { header, readMessages } from '../../kit/http-record.ts';
import { readFrames } from '../../kit/raftpb.ts';
import type { Instance } from '../lifecycle/instance.ts';
import { LoopbackNetwork } from '../lifecycle/loopback-network.ts';
import type { InstanceHost } from '../lifecycle/network.ts';
import { Host } from './host.ts';

export interface Acknowledgement {
  readonly clusterId: bigint;
  readonly index: number;
  readonly term: number;
}

interface TappedHost {
  readonly host: Host;
  readonly tap: FaultLink;
}

/** Gives each instance a host that can lose power, and records what its learner tells the leader. */
export class TappedNetwork extends LoopbackNetwork {
  readonly #byLearnerUrl = new Map<string, TappedHost>();

  override async addInstanceHost(): Promise<InstanceHost> {
    const { syncerOptions, ...urls } = await super.addInstanceHost();
    const host = await Host.start();
    const tap = await FaultLink.start(syncerOptions.peerUrl, { records: true });
    this.redirect(urls.learnerUrl, tap.url);
    this.#byLearnerUrl.set(urls.learnerUrl, { host, tap });
    const dataDir = join(host.disk, 'data');
    return { ...urls, syncerOptions: { ...syncerOptions, machine: host.machine, dataDir } };
  }

  hostOf(instance: Instance): Host {
    return this.#find(instance).host;
  }

  /** The highest one on the wire, decoded without the product's code. */
  acknowledgedBy(instance: Instance): Acknowledgement | undefined {
    const all = this.#find(instance)
      .tap.recorded.filter(({ sent }) => sent[0]?.includes('GET /raft/stream/message/'))
      .flatMap(({ answered }) => readMessages(Buffer.concat(answered)))
      .filter(({ start }) => start.startsWith('HTTP/1.1 200'))
      .flatMap(response => {
        const clusterId = BigInt(`0x${header(response, 'x-etcd-cluster-id')}`);
        return readFrames(response.body)
          .filter(({ name, reject, index }) => name === 'MsgAppResp' && !reject && index > 0)
          .map(({ index, term }) => ({ clusterId, index, term }));
      });
    return all.sort((a, b) => a.index - b.index).at(-1);
  }

  /** Call after a promotion, which ends the learner's promises to the old source. */
  forgetAcknowledgements(): void {
    for (const { tap } of this.#byLearnerUrl.values()) tap.recorded.length = 0;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await super[Symbol.asyncDispose]();
    for (const { host, tap } of this.#byLearnerUrl.values()) {
      await tap[Symbol.asyncDispose]();
      await host[Symbol.asyncDispose]();
    }
  }

  #find({ name, host }: Instance): TappedHost {
    const found = this.#byLearnerUrl.get(host.learnerUrl);
    ok(found, `${name} has no host`);
    return found;
  }
}
