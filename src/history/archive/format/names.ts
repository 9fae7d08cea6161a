import type { Base } from '../../store/layout.ts';

/*
 * An archive has these objects:
 *
 *   slices/000001/234  slice 1,234 (slice.ts). The name has only the number, so that two writers
 *                      compete for the same name, and the store lets one of them win.
 *   bases/ANNOUNCER-FIRST-TIMELINE-CLUSTER-INDEX-REVISION-TIME.db.zst.age
 *                      an etcd snapshot, compressed and encrypted, without any header
 *   keys/FINGERPRINT   says that a command has decrypted the archive with this key
 *
 * Other names are ignored.
 */

export const SLICES = 'slices/';
export const BASES = 'bases/';
/** One slice a second would reach it after 31 years. */
export const MAX_SLICE_NUMBER = 999_999_999;

const SLICE_NAME = /^slices\/(\d{6})\/(\d{3})$/;
const BASE_NAME =
  /^bases\/(\d{9})-(\d{1,9})-(\d{1,9})-([0-9a-f]{1,16})-(\d{1,15})-(\d{1,16})-(\d{8}T\d{6}\.\d{3}Z)\.db\.zst(\.age)?$/;

/** What a base's name says. It counts only if its announcer has the same name in its header. */
export interface ArchivedBase extends Base {
  /** The slice whose header has the base's checksum. It is stored before the base. */
  readonly announcer: number;
  /** No slice before this one has an entry after `index`. */
  readonly firstSlice: number;
  readonly timeline: number;
  readonly clusterId: bigint;
  readonly isEncrypted: boolean;
}

export function sliceName(number: number): string {
  const digits = padded(number);
  return `${SLICES}${digits.slice(0, 6)}/${digits.slice(6)}`;
}

export function parseSliceName(name: string): number | undefined {
  const [, high, low] = SLICE_NAME.exec(name) ?? [];
  return high === undefined ? undefined : Number(high + low);
}

export function baseName(base: ArchivedBase): string {
  const { announcer, firstSlice, timeline, clusterId, index, revision, timeMs } = base;
  const time = new Date(timeMs).toISOString().replaceAll(/[-:]/g, '');
  const fields = [padded(announcer), firstSlice, timeline, clusterId.toString(16), index, revision];
  return `${BASES}${fields.join('-')}-${time}.db.zst${base.isEncrypted ? '.age' : ''}`;
}

export function parseBaseName(name: string): ArchivedBase | undefined {
  const [, announcer, first, timeline, cluster, index, revision, time, age] =
    BASE_NAME.exec(name) ?? [];
  if (time === undefined) return undefined;
  const base = {
    announcer: Number(announcer),
    firstSlice: Number(first),
    timeline: Number(timeline),
    clusterId: BigInt(`0x${cluster}`),
    index: Number(index),
    revision: Number(revision),
    timeMs: Date.parse(time.replace(/(....)(..)(..)T(..)(..)/, '$1-$2-$3T$4:$5:')),
    isEncrypted: age !== undefined,
  };
  return Number.isFinite(base.timeMs) && baseName(base) === name ? base : undefined;
}

export function keyName(fingerprint: string): string {
  return `keys/${fingerprint}`;
}

function padded(number: number): string {
  return String(number).padStart(9, '0');
}
