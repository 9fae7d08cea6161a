import type { ByteString } from '../../base/model/bytes.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import type { ClusterView } from '../../clusters/primary/decide.ts';
import { prefixOfPromotionKey } from '../../clusters/primary/read.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { keyPages } from '../../etcd/paging/key-pages.ts';
import type { MemberClient } from './member-api.ts';

const START = '' as ByteString;

/**
 * The checkpoint prefix under which both clusters are read. A replica's standby has no key of its own
 * before its promotion, so a wrong prefix shows only then: the standby loses its role, and no key says
 * why. That is the one occasion on which the gateway lists a cluster's keys.
 */
export class CheckpointPrefix {
  value: string;
  readonly #configured: string;
  #search: Promise<void> | undefined;

  constructor(configured: string) {
    this.value = configured;
    this.#configured = configured;
  }

  get problem(): string | undefined {
    if (this.value === this.#configured) return undefined;
    return `the service has another checkpoint prefix: give the gateway --checkpoint-prefix=${shellQuote(this.value)} before its next restart`;
  }

  /** Looks for the right prefix if two successive views of one member call for that. */
  async review(client: MemberClient, before: ClusterView, now: ClusterView): Promise<void> {
    const wasReplica = before.follows.length > 0 && before.pairs?.size === 0;
    if (!wasReplica || now.follows.length > 0 || now.pairs?.size !== 0) return;
    this.#search ??= unlessDenied(this.#find(client, now)).finally(() => {
      this.#search = undefined;
    });
    await this.#search;
  }

  async #find(client: MemberClient, { clusterId = 0n }: ClusterView): Promise<void> {
    const pages = keyPages({
      prefixes: [START],
      after: START,
      keysOnly: true,
      range: request => client.range(request),
      retry: attempt => attempt(),
      nameOf: key => prefixOfPromotionKey(key, clusterId),
    });
    const { value: page } = await pages.next();
    const [prefix] = page?.[0] ?? [];
    if (prefix) this.value = Buffer.from(prefix, 'latin1').toString();
  }
}
