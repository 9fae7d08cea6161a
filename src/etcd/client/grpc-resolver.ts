import { experimental, Metadata, status } from '@grpc/grpc-js';
import { errorText } from '../../base/errors/errors.ts';
import { resolver } from '../../base/net/lookup.ts';

const SCHEME = 'etcd-syncer';
/** gRPC's default. */
const DEFAULT_PORT = 443;
const RETRY_MS = 1_000;

type Resolution = Parameters<experimental.ResolverListener>[0];

/** Gives a grpc-js channel its addresses from the process's resolver. */
class ChannelResolver implements experimental.Resolver {
  readonly #host: string;
  readonly #port: number;
  readonly #listener: experimental.ResolverListener;
  #isResolving = false;
  /** What the channel was told last. Telling it again would restart its connection attempts. */
  #reported: string | undefined;
  #retry: NodeJS.Timeout | undefined;
  /** Counts `destroy` calls. grpc-js reuses a destroyed resolver when an idle channel wakes up. */
  #generation = 0;

  constructor({ path }: experimental.GrpcUri, listener: experimental.ResolverListener) {
    const { host = path, port = DEFAULT_PORT } = experimental.splitHostPort(path) ?? {};
    this.#host = host;
    this.#port = port;
    this.#listener = listener;
  }

  /** The name stays the `:authority`, the TLS server name and what the certificate must match. */
  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    if (this.#isResolving) return;
    this.#isResolving = true;
    clearTimeout(this.#retry);
    const generation = this.#generation;
    void this.#resolve().then(([summary, resolution]) => {
      if (generation !== this.#generation) return;
      this.#isResolving = false;
      if (!resolution.ok) this.#retry = setTimeout(() => this.updateResolution(), RETRY_MS).unref();
      if (summary === this.#reported) return;
      this.#reported = summary;
      this.#listener(resolution, {}, null, '');
    });
  }

  destroy(): void {
    this.#generation += 1;
    this.#isResolving = false;
    this.#reported = undefined;
    clearTimeout(this.#retry);
  }

  async #resolve(): Promise<readonly [summary: string, Resolution]> {
    try {
      const found = await resolver.resolve(this.#host);
      const value = found.map(host => ({ addresses: [{ host, port: this.#port }] }));
      return [[...found].sort().join(), { ok: true, value }];
    } catch (cause) {
      const details = errorText(cause);
      const error = { code: status.UNAVAILABLE, details, metadata: new Metadata() };
      return [details, { ok: false, error }];
    }
  }
}

experimental.registerResolver(SCHEME, ChannelResolver);

/** Returns the target for a grpc-js client that connects to `host:port`. */
export function grpcTarget(hostAndPort: string): string {
  return `${SCHEME}:${hostAndPort}`;
}
