// @module-tag ci
// @module-tag data-safety

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Status } from '../../src/server/status/status.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { freePort } from '../kit/ports.ts';
import { isRehearsing, REHEARSE, run, startPair, UNDO } from './rehearsal-kit.ts';

const CONFIRM = ['rehearse', '--confirm-cleanup'];
const STANDBY_ONLY = ['promote', '--accept-loss', '--standby-only', '--dry-run'];
const OWN_KEYS = '__etcd_syncer__/';

const isGood = ({ verdict }: Status): boolean => verdict?.state === 'good';
const warnsOf =
  (names: RegExp) =>
  ({ verdict }: Status): boolean =>
    verdict?.state === 'warning' && names.test(verdict.text);

nightlyTest('variant')(
  "a dedicated standby loses the test's additions, and later keys are reported until a failover",
  async () => {
    await using pair = await startPair(['--exclude-prefix=events/', '--dest-user=root:pw']);
    const { source, standby, syncer, command } = pair;
    await run(source, 'put a source');
    await run(standby, 'user add local:pw', 'role add locals');
    syncer.start();
    await syncer.caughtUp();
    await command(REHEARSE);
    await syncer.until(isRehearsing);
    expect(await command(CONFIRM, 3)).toContain('still open to the test');
    const [, lease = ''] = (await standby.etcdctl(['lease', 'grant', '900'])).split(' ');
    await run(standby, 'put events/1 test', 'user add tester:pw', 'user grant-role local locals');
    await run(standby, 'role grant-permission locals read a', 'user add root:pw', 'auth enable');

    expect(await command(UNDO)).toMatch(
      /removes.*enabling of auth.*"tester".*\n.*keeps.*events\/1/,
    );
    expect(await standby.etcdctl(['user', 'list'])).toBe('local\n');
    const [save = ''] = await new DataDir(syncer.dataDir).failbackFolders();
    expect(readFileSync(join(save, 'auth.jsonl'), 'utf8')).toContain(
      '{"user":"tester","roles":[]}',
    );
    expect(await standby.etcdctl(['user', 'get', 'local'])).not.toContain('locals');
    expect(await standby.etcdctl(['role', 'get', 'locals'])).not.toContain('\ta');
    expect(await standby.etcdctl(['lease', 'list'])).not.toContain(lease);
    await syncer.until(warnsOf(/\(key "events\/1"\)/));
    await run(standby, 'del events/1');
    await syncer.until(isGood);

    await run(standby, 'put late test');
    await syncer.until(warnsOf(/key "late"/));
    await syncer.kill('SIGTERM');
    syncer.start();
    await syncer.until(warnsOf(/key "late"/));
    await syncer.kill('SIGTERM');
    await source.members[0]?.stop('SIGKILL');
    await run(standby, 'put later test');
    expect(await command(STANDBY_ONLY)).toContain('(key "late", key "later")');
    expect(await command(['promote', '--accept-loss'])).toContain('key "late", key "later"');
  },
  240_000,
);

nightlyTest('variant')(
  "at a merged standby, what may be a tenant's is named until it is accepted",
  async () => {
    await using pair = await startPair(['--on-nonempty=merge', '--auth=skip', '--source=watch']);
    const { source, standby, syncer, command } = pair;
    await run(source, 'put k/a source');
    await run(standby, 'put tenant 1');
    syncer.start();
    await syncer.caughtUp();
    await command(REHEARSE);
    await syncer.until(isRehearsing);
    await run(standby, 'put k/a test', 'put other test', 'user add tester:pw', 'lease grant 900');

    const names = /user "tester", key "other", lease \w+[.)]/;
    expect(await command(UNDO)).toMatch(names);
    await syncer.until(warnsOf(names));
    await command(CONFIRM);
    await syncer.until(isGood);
    expect(await standby.etcdctl(['user', 'list'])).toBe('tester\n');
    expect(await standby.etcdctl(['get', 'other'])).toContain('test');

    await command(REHEARSE);
    await syncer.until(isRehearsing);
    await run(standby, 'put second test');
    expect(await command(['promote', '--accept-loss'])).toContain('(key "second")');
  },
  240_000,
);

nightlyTest('variant')(
  "with a prefix, a learner and new users are named, but not the source's users or an election's lease",
  async () => {
    await using pair = await startPair(['--prefix=k/']);
    const { source, standby, syncer, command } = pair;
    await run(source, 'put k/a source');
    await run(standby, 'user add local:pw');
    syncer.start();
    await syncer.caughtUp();
    await command(REHEARSE);
    await syncer.until(isRehearsing);
    const [, lease] = (await standby.etcdctl(['lease', 'grant', '900'])).split(' ');
    await run(standby, `put ${OWN_KEYS}another/leader x --lease=${lease}`);
    await run(
      standby,
      `member add extra --learner --peer-urls=http://127.0.0.1:${await freePort()}`,
    );
    await run(standby, 'user add tester:pw');
    expect(await command(UNDO)).toMatch(/another client: user "tester", learner \w+,/);
    expect(await standby.etcdctl(['user', 'list'])).toBe('local\ntester\n');
    await run(standby, 'user delete tester');

    await run(source, 'user add real:pw', 'put k/b source');
    await syncer.caughtUp();
    await run(standby, 'user add late:pw', 'role add lates', 'put k/late test');
    await syncer.until(warnsOf(/\(user "late", role "lates", key "k\/late", learner \w+,/));
    await syncer.kill('SIGTERM');
    expect(await command(STANDBY_ONLY)).toMatch(/\(key "k\/late", learner .*, and others\)/);
  },
  240_000,
);
