import type { SiteName } from '../../kit/sites/addresses.ts';

/** Where a new connection has arrived, and what was true meanwhile. */
export interface Sighting {
  readonly site: SiteName;
  /** The gateway's, unchanged during the connection. It is 0 without a record. */
  readonly epoch: number | undefined;
  readonly isRehearsing: boolean;
}

/** Decides whether the gateway was right to forward a connection. Pure. */
export class GatewayAudit {
  /** Undefined from the start of a promotion until the pair has recovered. */
  primary: SiteName | undefined = 'a';
  #last: { readonly site: SiteName; readonly epoch: number } = { site: 'a', epoch: 0 };

  /** Returns the rule that the gateway has broken, if any. */
  check({ site, epoch, isRehearsing }: Sighting): string | undefined {
    if (isRehearsing) return `it serves ${site}, which is in a rehearsal`;
    if (site !== (this.primary ?? site)) return `it serves ${site}, which has not been promoted`;
    if (epoch === undefined) return undefined;
    const last = this.#last;
    this.#last = { site, epoch };
    if (epoch > last.epoch || (epoch === last.epoch && site === last.site)) return undefined;
    return `it serves ${site} at epoch ${epoch}, after ${last.site} at epoch ${last.epoch}`;
  }

  /** A new disk knows only the records that the clusters still have. */
  forgetEpoch(): void {
    this.#last = { site: 'a', epoch: 0 };
  }
}
