import { rm } from 'node:fs/promises';
import { orAborted } from '../base/util/or-aborted.ts';
import { divided, type Majority } from '../clusters/majority/majority.ts';
import { readsOfSnapshot } from '../clusters/majority/newest-keys.ts';
import type { Answer, No } from '../clusters/overwrite/answer.ts';
import { type Download, type IntactOptions, saveIntactSnapshot } from './intact-snapshot.ts';
import { saveSnapshot } from './save-snapshot.ts';

export interface AgreedSnapshot extends Download {
  readonly agreement: Exclude<Answer, No>;
}

/**
 * Downloads a snapshot of the source, and asks the other members about the one that sent it. If they
 * contradict it, it downloads from one of them. Throws like `saveIntactSnapshot`, and
 * STANDBY_SOURCE_DIVIDED if they contradict that one too.
 */
export async function saveAgreedSnapshot(
  majority: Majority,
  options: Omit<IntactOptions, 'client'> & Partial<Pick<IntactOptions, 'client'>>,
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
  options: IntactOptions,
  save: typeof saveSnapshot,
): Promise<AgreedSnapshot | No> {
  const download = await saveIntactSnapshot(options, save);
  const { file, memberId } = download;
  let agreement: Answer | undefined;
  try {
    const asking = majority.agreesWith(memberId, await readsOfSnapshot(file));
    agreement = await orAborted(asking, options.signal);
    return agreement.is === 'no' ? agreement : { ...download, agreement };
  } finally {
    if (agreement === undefined || agreement.is === 'no') await rm(file, { force: true });
  }
}
