import { z } from 'zod';
import type { FileFormat } from './atomic-file.ts';

const STORED = z.object({ format: z.literal(1), peer_urls: z.array(z.string()) });

/** The peer URLs of the other instances' learners, under --ha in replica mode. */
export const LEARNER_URLS_FORMAT: FileFormat<readonly string[]> = {
  parse: text => {
    const fields = STORED.safeParse(JSON.parse(text)).data;
    if (fields === undefined) throw new Error('it does not contain a valid list of peer URLs');
    return fields.peer_urls;
  },
  print: urls => `${JSON.stringify({ format: 1, peer_urls: urls }, null, 2)}\n`,
};
