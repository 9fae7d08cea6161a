import { dirname, join } from 'node:path';
import { parse } from 'yaml';
import { runCommand } from '../../kit/run-command.ts';
import { PatroniMember, SCOPE } from '../patroni-member.ts';
import type { Application } from './application.ts';
import { settingsAt } from './manual.ts';

/**
 * One PostgreSQL cluster with a member at each site. A member works if a new table reaches it. In
 * failsafe mode that needs no etcd, so the member must also store a setting at the primary.
 */
export const patroni: Application = {
  name: 'Patroni',
  restartKinds: ['tokens', 'revisions'],
  async create(place) {
    const { cities, host } = place;
    const programs = await place.programs.patroni();
    const member = await PatroniMember.create(programs, host.name, host);
    const credentials = join(dirname(member.config), 'credentials');
    await runCommand('cp', ['-r', cities.pki.application, credentials]);
    await runCommand('chown', ['-R', 'postgres:', credentials]);
    member.configureWith(parse(settingsAt(place, 'Patroni', credentials)));

    const sql = (target: string, statement: string): Promise<string> => {
      const database = `${target} port=${member.port} user=postgres connect_timeout=2`;
      return host.run([join(programs.postgres, 'psql'), '-qtAX', '-d', database, '-c', statement]);
    };
    const hosts = [cities.hosts.b, cities.hosts.a].map(each => each.address());
    const leader = `host=${hosts} target_session_attrs=read-write`;
    return {
      get logTail() {
        return member.output.slice(-4_000);
      },
      get isRunning() {
        return member.isRunning;
      },
      start: async () => member.start(),
      kill: () => member.die(),
      challenge: async marker => async () => {
        if (!(await member.is('primary')) && !(await member.is('replica'))) return false;
        await sql(leader, `create table if not exists ${marker} ()`);
        await sql('host=127.0.0.1', `table ${marker}`);
        await member.editConfig({ failsafe_mode: true, [marker]: true });
        const stored = (key: string): Promise<string> =>
          cities.primary.cluster.etcdctl(['get', `/service/${SCOPE}/${key}`]);
        // Only the members in the failsafe list may take over.
        return (
          (await stored('config')).includes(`"${marker}"`) &&
          (await stored('failsafe')).includes(`"${host.name}"`)
        );
      },
    };
  },
};
