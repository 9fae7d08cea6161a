import type { Position } from '../../base/model/position.ts';

/** Where replication changes direction: the same data, at its position in each cluster's log. */
export interface Cut {
  readonly source: Position;
  readonly standby: Position;
}

/** How far a switchover has got. Each step is recorded before it is taken. */
export type SwitchoverProgress =
  | {
      readonly step: 'adopting' | 'fencing' | 'rolling-back';
      /** Set for a rollback from `promoting`, after the source has been made a primary again. */
      readonly voidsClaim?: true | undefined;
    }
  | {
      readonly step: 'claiming' | 'promoting';
      readonly cut: Cut;
      /**
       * The primary record's epoch. It is chosen at the cut, so that a later promotion of the source
       * outranks it however late it is written. Older releases omit it.
       */
      readonly epoch?: number | undefined;
    };
