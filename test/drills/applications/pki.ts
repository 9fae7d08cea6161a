import { join } from 'node:path';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import { CLIENT_ONLY, type Identity } from '../../kit/etcd-pki.ts';

/** The applications' user and password, as in docs/2-set-up/clients.md. */
export const LOGIN = 'shop:PASSWORD';

/** Folders with `ca.crt`, `client.crt`, `client.key` and `login`, all from one CA. */
export interface Pki {
  /** Also has the CA's key, for `init`. */
  readonly root: string;
  /** Also has `proxy.crt` and `proxy.key`, and `shop.pem`, which logs in by its common name. */
  readonly application: string;
  readonly server: Identity;
}

export function identityIn(dir: string): Identity {
  return { ca: join(dir, 'ca.crt'), cert: join(dir, 'client.crt'), key: join(dir, 'client.key') };
}

/** @param hosts the names and addresses of all members, gateways and proxies */
export async function createPki(
  dir: string,
  hosts: readonly string[],
  hasAuth: boolean,
): Promise<Pki> {
  const authority = await Authority.create('etcd-ca');
  const folderFor = async (name: string, login: string): Promise<CertificateFolder> => {
    const folder = new CertificateFolder(dir);
    folder.write('ca.crt', authority.pem);
    folder.write('login', login);
    await folder.issue(authority, 'client', { name, ...CLIENT_ONLY });
    return folder;
  };
  const root = await folderFor('root', '');
  root.write('ca.key', authority.keyPem);
  // grpc-proxy and etcd's JSON API, which Patroni uses, refuse a common name.
  const application = await folderFor('', hasAuth ? LOGIN : '');
  await application.issue(authority, 'proxy', { name: 'proxy', hosts });
  const shop = await authority.issue({ name: 'shop', ...CLIENT_ONLY });
  application.write('shop.pem', `${shop.cert}\n${shop.key}`);
  const server = await root.issue(authority, 'server', { name: 'etcd', hosts });
  return {
    root: root.dir,
    application: application.dir,
    server: { ca: root.path('ca.crt'), ...server },
  };
}
