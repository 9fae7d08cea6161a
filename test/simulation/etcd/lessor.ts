import { ROOT } from './auth/store.ts';
import type { ModelMember } from './member.ts';
import type { Lease } from './wire/lease.ts';

/** A new leader extends every lease by an election timeout. */
const EXTENSION_MS = 1_000;
const CHECK_MS = 500;
const REVOKE_RETRY_MS = 3_000;

interface Deadlines {
  expiryMs: number;
  /** When the leader next proposes to revoke the lease. */
  revokeMs: number;
}

/** The expiry of leases, which only a leader tracks: the primary in lease/lessor.go. */
export class Lessor {
  readonly #member: ModelMember;
  readonly #deadlines = new Map<bigint, Deadlines>();
  #nextCheckMs = 0;

  /** lessor.Promote. */
  constructor(member: ModelMember) {
    this.#member = member;
    for (const lease of member.state.leases.values()) this.refresh(lease, EXTENSION_MS);
  }

  /** Call this when leases have been granted or revoked. */
  update(): void {
    const { leases } = this.#member.state;
    for (const id of this.#deadlines.keys()) if (!leases.has(id)) this.#deadlines.delete(id);
    for (const lease of leases.values()) if (!this.#deadlines.has(lease.id)) this.refresh(lease);
  }

  refresh({ id, ttl, remainingTtl }: Lease, extensionMs = 0): void {
    const expiryMs = this.#member.now + 1_000 * (remainingTtl || ttl) + extensionMs;
    this.#deadlines.set(id, { expiryMs, revokeMs: expiryMs });
  }

  /** Not positive once the lease has expired. */
  remainingMs(id: bigint): number {
    return (this.#deadlines.get(id)?.expiryMs ?? 0) - this.#member.now;
  }

  revokeExpired(): void {
    const { now, requests, state } = this.#member;
    if (now < this.#nextCheckMs) return;
    this.#nextCheckMs = now + CHECK_MS;
    for (const [id, deadlines] of this.#deadlines) {
      if (now < deadlines.revokeMs) continue;
      deadlines.revokeMs = now + REVOKE_RETRY_MS;
      const root = { user: ROOT, authRevision: state.auth.revision };
      void requests.submitRequest({ leaseRevoke: { id } }, state.auth.isEnabled ? root : undefined);
    }
  }
}
