import type { Host } from '../../machine/host.ts';
import type { RaftRequest } from '../wire/raft-request.ts';

/** --auth-token-ttl. Each use of a token extends it. */
const TTL_MS = 300_000;

/** The simple tokens of one run of a member: auth/simple_token.go. Neither a snapshot nor a restart keeps them. */
export class Tokens {
  readonly #host: Host;
  readonly #issued = new Map<string, { readonly user: string; expiryMs: number }>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** Call this for each request that has been applied without an error. */
  applied(request: RaftRequest, index: number): void {
    const { authenticate, authDisable, userDelete, userChangePassword } = request;
    if (authenticate) {
      const issued = { user: authenticate.name, expiryMs: this.#host.now + TTL_MS };
      this.#issued.set(tokenOf(authenticate.tokenPrefix, index), issued);
    }
    if (authDisable) this.#issued.clear();
    const withdrawn = userDelete ?? userChangePassword;
    if (withdrawn === undefined) return;
    for (const [token, { user }] of this.#issued)
      if (user === withdrawn.name) this.#issued.delete(token);
  }

  /** Returns undefined if the token is not valid. */
  userOf(token: string): string | undefined {
    const issued = this.#issued.get(token);
    if (issued === undefined || issued.expiryMs <= this.#host.now) return undefined;
    issued.expiryMs = this.#host.now + TTL_MS;
    return issued.user;
  }
}

/** A token names the index before that of its own entry, because etcd advances its index afterwards. */
export function tokenOf(prefix: string, entryIndex: number): string {
  return `${prefix}.${entryIndex - 1}`;
}

/** Returns the index that a member has to apply before it checks the token. */
export function indexIn(token: string): number {
  return Number(/^[^.]*\.(\d+)$/.exec(token)?.[1] ?? 0);
}
