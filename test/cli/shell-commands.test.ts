import { execFileSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import {
  parseMembers,
  restoreCommands,
  runCommandOf,
} from '../../src/cli/terminal/shell-commands.ts';

/** Splits a command into words with a real shell. */
function wordsOf(command: string): string[] {
  const script = `set -- ${command}\nprintf '%s\\n' "$@"`;
  return execFileSync('sh', ['-c', script], { encoding: 'utf8' }).trimEnd().split('\n');
}

describe('the commands that restore members from a snapshot file', () => {
  test('name each member with its peer URLs and list the whole cluster', () => {
    const members = parseMembers('s1=https://a:2380,s2=https://b:2380,s1=https://c:2380');
    const [first = '', second = ''] = restoreCommands('/tmp/the file.db', members);
    const cluster = '--initial-cluster=s1=https://a:2380,s1=https://c:2380,s2=https://b:2380';
    expect(wordsOf(first)).toEqual([
      'etcdutl',
      'snapshot',
      'restore',
      '/tmp/the file.db',
      '--name=s1',
      '--initial-advertise-peer-urls=https://a:2380,https://c:2380',
      cluster,
      '--initial-cluster-token=etcd-standby',
      '--data-dir=/var/lib/etcd',
    ]);
    expect(wordsOf(second)).toContain('--name=s2');
    expect(wordsOf(second)).toContain(cluster);
  });

  test.each([
    '',
    's1',
    's1=',
    '=https://a:2380',
    's1=a:2380',
    's1=https://a:2380,',
    's1=https://a/b',
  ])('reject the member list %j', text =>
    expect(() => parseMembers(text)).toThrow('must have the form'),
  );
});

describe('the suggested run command', () => {
  test('repeats each given option as one shell word and omits the password', () => {
    const command = runCommandOf({
      sourceEndpoints: ['https://a:2379', 'https://b:2379'],
      prefix: ["/it's mine/"],
      destUser: 'root:secret',
      clusterId: 1n,
      snapshot: 'backup.db',
    } as Parameters<typeof runCommandOf>[0]);
    expect(wordsOf(command)).toEqual([
      'etcd-syncer',
      'run',
      '--join',
      '--source-endpoints=https://a:2379,https://b:2379',
      '--dest-user=root',
      "--prefix=/it's mine/",
      '--dest-endpoints=CLIENT-URLS-OF-THE-STANDBY',
    ]);
  });

  test('has no placeholder for the standby endpoints when a configuration file is given', () => {
    expect(runCommandOf({ config: '/etc/c.yaml' })).not.toContain('CLIENT-URLS');
  });
});
