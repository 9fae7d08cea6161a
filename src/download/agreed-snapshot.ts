import { rm } from 'node:fs/promises';
import { orAborted } from '../base/util/or-aborted.ts';
import { divided, type Majority } from '../clusters/majority/majority.ts';
import { readsOfSnapshot } from '../clusters/majority/newest-keys.ts';
import type { Answer, No } from '../clusters/overwrite/answer.ts';
import { type SaveOptions, saveSnapshot } from './save-snapshot.ts';

export interface AgreedSnapshot {
  readonly file: string;
  readonly agreement: Exclude<Answer, No>;
}

/**
 * Downloads a snapshot of the source, and asks the other members about the one that sent it. If they
 * contradict it, it downloads from one of them. Throws like `save`, and STANDBY_SOURCE_DIVIDED if that
 * fails too.
 */
export async function saveAgreedSnapshot(
  majority: Majority,
  options: Omit<SaveOptions, 'client'> & Partial<Pick<SaveOptions, 'client'>>,
  save = saveSnapshot,
): Promise<AgreedSnapshot> {
  const choose = () => orAborted(majority.chooseSupplier(), options.signal);
  const client = options.client ?? (await choose());
  const first = await saveAndAsk(majority, { ...options, client }, save);
  if ('file' in first) return first;
  options.policy.logger.warn({ code: 'STANDBY_SOURCE_DIVIDED' }, divided(first).message);
  const second = await saveAndAsk(majority, { ...options, client: await choose() }, save);
  if ('file' in second) return second;
  throw divided(second);
}

async function saveAndAsk(
  majority: Majority,
  options: SaveOptions,
  save: typeof saveSnapshot,
): Promise<AgreedSnapshot | No> {
  let supplier = 0n;
  const file = await save({ ...options, onMember: id => (supplier = id) });
  let agreement: Answer | undefined;
  try {
    const asking = majority.agreesWith(supplier, await readsOfSnapshot(file));
    agreement = await orAborted(asking, options.signal);
    return agreement.is === 'no' ? agreement : { file, agreement };
  } finally {
    if (agreement === undefined || agreement.is === 'no') await rm(file, { force: true });
  }
}
