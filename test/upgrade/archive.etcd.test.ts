// @module-tag ci

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { decodeHeader } from '../../src/history/archive/format/header.ts';
import { asJson, readVisible } from '../archive/ledger.ts';
import { newFolder } from '../history/archive/store-contract.ts';
import { startRestored } from '../history/commands.ts';
import { binariesFor } from '../kit/binaries.ts';
import { runCommand } from '../kit/run-command.ts';

const SAMPLE = join(import.meta.dirname, '../../testdata/archive/format-1.tar.gz');

test('an archive of format 1 restores, from a raft and from a watch timeline', async () => {
  const dir = await newFolder();
  await runCommand('tar', ['-xzf', SAMPLE, '-C', dir]);
  expect(decodeHeader(32, readFileSync(join(dir, 'store/slices/000000/032'))).first).toBeLessThan(
    32,
  );
  const moments = JSON.parse(readFileSync(join(dir, 'moments.json'), 'utf8'));
  expect(moments).toHaveLength(2);
  for (const { time, state } of moments) {
    const input = [`--archive=${dir}/store`, `--archive-identity=${dir}/key.txt`, `--time=${time}`];
    await using restored = await startRestored(await binariesFor('3.6'), input);
    const client = new Etcd3({ hosts: restored.endpoints });
    expect(asJson(await readVisible(client).finally(() => client.close()))).toEqual(state);
  }
});
