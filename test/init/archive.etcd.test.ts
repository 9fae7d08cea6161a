// @module-tag ci

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { required } from '../../src/base/util/required.ts';
import { findProgram } from '../kit/find-program.ts';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
import { freePort } from '../kit/ports.ts';
import { until } from '../kit/until.ts';
import { printedCommand, setUp } from './site.ts';

test.each(
  firstVariant([
    ['alone', []],
    ['alone', ['--source=watch']],
    ['beside a standby', ['--mode=mirror']],
    ['beside a standby', ['--mode=replica']],
  ]),
)('an archive %s %j can be restored with the new key', async (kind, flags) => {
  const site = await setUp();
  await site.source.etcdctl(['put', '/config/a', 'value']);
  const endpoints = kind === 'alone' ? site.endpoints.slice(0, 1) : site.endpoints;
  const { code, output } = await site.exec(['init', ...endpoints, '--archive=store', ...flags]);
  expect({ code, output }).toEqual({ code: 0, output: expect.stringContaining('Move the') });
  expect(output).not.toMatch(/WARNING|AGE-SECRET/);
  expect(output.includes('emergency kit')).toBe(kind !== 'alone');
  const key = readFileSync(join(site.dir, 'etcd-syncer.archive-key.txt'), 'utf8');
  expect(site.written()).toMatchObject({
    archive: join(site.dir, 'store'),
    'archive-recipient': key.match(/age1\w+/g),
  });
  expect(site.text()).not.toMatch(/AGE-SECRET|archive-key/);

  await using _service = await site.serve(printedCommand(output, 'run'));
  await until(() => readdirSync(join(site.dir, 'store/bases')).length > 0, 'the first base');
  expect(await site.exec(printedCommand(output, 'check'))).toMatchObject({ code: 0 });

  const before = readdirSync(site.dir);
  const again = ['init', '--archive=store', '--out=again/second.yaml'];
  expect(await site.exec([...again, `--source-endpoints=${site.source.endpoints}`])).toEqual({
    code: 2,
    output: expect.stringContaining('already has a key'),
  });
  if (kind === 'alone') {
    const other = await site.exec([...again, `--source-endpoints=${site.dest.endpoints}`]);
    expect(other.output).toMatch(/ARCHIVE_REFUSED: .* is the archive of cluster/);
  }
  expect(readdirSync(site.dir)).toEqual(before);
});

nightlyTest('variant')('certificates are issued and renewed without a standby', async () => {
  const site = await setUp({ hasPki: true });
  const flags = [`--source-endpoints=${site.source.endpoints}`, '--source-pki=primary'];
  expect(await site.exec(['init', ...flags, '--issue-certificates', '--archive=store'])).toEqual({
    code: 0,
    output: expect.stringContaining('Preflight passed.'),
  });
  const before = readdirSync(site.dir);
  expect(await site.exec(['init', '--renew', '--source-pki=primary'])).toEqual({
    code: 0,
    output: expect.stringContaining('Renewed'),
  });
  expect(readdirSync(site.dir)).toEqual(before);
});

nightlyTest('foreign-program')(
  "rclone's S3 server is refused, because it lets an object be created twice",
  { tags: ['rclone'] },
  async () => {
    const site = await setUp();
    mkdirSync(join(site.dir, 's3/backups'), { recursive: true });
    const address = `127.0.0.1:${await freePort()}`;
    const server = spawn(
      required(findProgram('RCLONE_BIN', ['rclone']), 'rclone'),
      ['serve', 's3', '--config=', `--addr=${address}`, '--auth-key=writer,secret', 's3'],
      { cwd: site.dir, stdio: 'ignore' },
    );
    onTestFinished(async () => {
      if (server.kill('SIGKILL')) await once(server, 'exit');
    });
    await until(() => fetch(`http://${address}`).then(Boolean), 'rclone to respond');
    const store = ['--archive=s3://backups/prod', `--archive-endpoint=http://${address}`];
    const { output } = await site.exec(
      ['init', `--source-endpoints=${site.source.endpoints}`, ...store],
      { AWS_ACCESS_KEY_ID: 'writer', AWS_SECRET_ACCESS_KEY: 'secret' },
    );
    expect(output).toMatch(/ARCHIVE_STORE: .* lets an object be created twice/);
    expect(readdirSync(site.dir)).toEqual(['s3']);
  },
);
