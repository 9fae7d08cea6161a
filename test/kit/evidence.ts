import type { Evidence } from '../../src/storage/data-dir/evidence-file.ts';

export function evidenceInMemory<Value>(): Evidence<Value> {
  let stored: Value | undefined;
  return {
    load: async () => stored,
    save: async value => {
      stored = value;
    },
  };
}
