import { Authority, CertificateFolder, type CertificateOptions } from '../certs.ts';
import type { Identity } from '../etcd-pki.ts';
import { natAddressesOf, PATH_NAMES } from './addresses.ts';
import type { Host } from './host.ts';

/** One CA for both sites. */
export class SitesPki implements Disposable {
  readonly #folder = new CertificateFolder();
  readonly #authority: Authority;
  readonly #ca: string;

  private constructor(authority: Authority) {
    this.#authority = authority;
    this.#ca = this.#folder.write('ca.crt', authority.pem);
  }

  static async create(): Promise<SitesPki> {
    return new SitesPki(await Authority.create('sites-ca'));
  }

  /**
   * Issues one certificate for the hosts, which is valid on both paths and for the test. It also
   * names their NAT addresses, because etcd checks where a peer's connection comes from.
   */
  async issue(
    name: string,
    hosts: readonly Host[],
    overrides: Partial<CertificateOptions> = {},
  ): Promise<Identity> {
    const names = hosts.flatMap(host =>
      PATH_NAMES.flatMap(path => [
        host.address(path),
        host.dnsName(path),
        ...natAddressesOf(host.site, path),
      ]),
    );
    const options = { name, hosts: ['127.0.0.1', 'localhost', ...new Set(names)], ...overrides };
    return { ca: this.#ca, ...(await this.#folder.issue(this.#authority, name, options)) };
  }

  [Symbol.dispose](): void {
    this.#folder[Symbol.dispose]();
  }
}
