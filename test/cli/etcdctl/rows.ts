import {
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  X509Certificate,
} from 'node:crypto';
import type { ErrorCode } from '../../../src/base/errors/error-codes.ts';
import { Authority, type CertificateOptions } from '../../kit/certs.ts';

export const root = await Authority.create('root');
const intermediate = await Authority.create('intermediate', root);
const sibling = await Authority.create('sibling', root);
const expired = await Authority.create('expired', root, -1);
const stranger = await Authority.create('stranger');
const namesake = await Authority.create('root');

export const PASSWORD = 'pa:ss, wörd@';

export interface Certificate extends Partial<CertificateOptions> {
  readonly issuer?: Authority;
  /** Whether the issuer's certificate follows in the same file. */
  readonly hasChain?: boolean;
}

/** The contents of the client's files, by the name of etcdctl's flag. */
type Files = Record<'cacert' | 'cert' | 'key', string>;

/** How a row differs from mutual TLS under `root` at https://127.0.0.1, which connects. */
export interface Row {
  /** PORT is the member's port. Nothing listens on DEAD, and SILENT never responds. */
  readonly endpoints?: string;
  readonly server?: Certificate | 'without TLS';
  readonly serverFlags?: readonly string[];
  readonly client?: Certificate;
  readonly files?: (
    usual: Files,
    serverCert: string,
  ) => Partial<Record<keyof Files, string | Buffer | undefined>>;
  /** Installs `root` as a CA of the system, by this variable. */
  readonly systemCa?: 'SSL_CERT_FILE' | 'SSL_CERT_DIR';
  /** Enables auth, and gives these settings to the clients. */
  readonly login?: { readonly user?: string; readonly password?: string };
  /** Passes everything in ETCDCTL_* variables instead of flags. */
  readonly usesVariables?: true;
  /** What etcdctl says if it does not connect. */
  readonly etcdctl?: RegExp;
  /** What etcd-syncer says if it does not connect. */
  readonly syncer?: ErrorCode | RegExp;
}

const UNTRUSTED: Row = { etcdctl: /unknown authority/, syncer: 'TLS_UNTRUSTED' };
const AMBIGUOUS: Row = { syncer: /TLS_UNTRUSTED.*name is ambiguous/ };
const EXPIRED: Row = { etcdctl: /has expired/, syncer: 'TLS_EXPIRED' };
const WRONG_NAME: Row = { etcdctl: /x509: .*(is valid for|SANs|any names)/, syncer: 'TLS_NAME' };
/** etcdctl may notice the closed connection before it reads the reason. */
const CLOSED = /tls: |EOF|connection reset|broken pipe|closed/;
const REFUSED: Row = { etcdctl: CLOSED, syncer: 'TLS_REFUSED' };
const MISMATCH: Row = { etcdctl: CLOSED, syncer: 'TLS_MISMATCH' };
const BAD_FILES: Row = { etcdctl: /tls: |must both be present/, syncer: 'TLS_FILES' };

const NO_CA: Row = { files: () => ({ cacert: undefined }) };
const PLAIN: Row = {
  server: 'without TLS',
  files: () => ({ cacert: undefined, cert: undefined, key: undefined }),
};
const PINNED: Row = { files: (_, serverCert) => ({ cacert: serverCert }) };
const BY_NAME: Row = { endpoints: 'https://localhost:PORT' };
const TLS_1_2: Row = { serverFlags: ['--tls-max-version=TLS1.2'] };
const RSA = withKeys(generateKeyPairSync('rsa', { modulusLength: 2048 }));
const P_521 = withKeys(generateKeyPairSync('ec', { namedCurve: 'P-521' }));
/** `openssl ecparam -genkey` writes this before the key. */
const EC_PARAMETERS =
  '-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n';

function trusting(...authorities: Authority[]): Row {
  return { files: () => ({ cacert: authorities.map(({ pem }) => pem).join('') }) };
}

function withKeys(keys: { publicKey: KeyObject; privateKey: KeyObject }): Row {
  return { server: { keys }, client: { keys } };
}

function inEachFile(edit: (pem: string) => string): Row {
  return {
    files: ({ cacert, cert, key }) => ({ cacert: edit(cacert), cert: edit(cert), key: edit(key) }),
  };
}

function encode(key: string, type: 'pkcs1' | 'pkcs8' | 'sec1', passphrase?: string): string {
  const encryption = passphrase && { cipher: 'aes-256-cbc', passphrase };
  return String(createPrivateKey(key).export({ type, format: 'pem', ...encryption }));
}

export const MAIN_ROWS: Record<string, Row> = {
  'an intermediate CA and no scheme, in variables': {
    endpoints: '127.0.0.1:PORT',
    server: { issuer: intermediate },
    ...trusting(intermediate),
    usesVariables: true,
  },
  'a wrong CA': { ...trusting(stranger), ...UNTRUSTED },
  'a wrong name': { ...BY_NAME, server: { hosts: ['127.0.0.1', 'other.test'] }, ...WRONG_NAME },
  'an expired server certificate': { server: { days: -1 }, ...EXPIRED },
};

export const MORE_ROWS: Record<string, Record<string, Row>> = {
  endpoints: {
    'no scheme, with certificates': { endpoints: '127.0.0.1:PORT' },
    'no scheme, without certificates': { endpoints: 'localhost:PORT', ...PLAIN },
    'no scheme, with certificates, at a plain port': {
      endpoints: '127.0.0.1:PORT',
      server: 'without TLS',
      ...MISMATCH,
    },
    'http, with certificates': { endpoints: 'http://127.0.0.1:PORT', server: 'without TLS' },
    'http at a TLS port': { endpoints: 'http://127.0.0.1:PORT', ...MISMATCH },
    'upper case': { endpoints: 'HTTPS://LOCALHOST:PORT' },
    'a trailing slash': { endpoints: 'https://127.0.0.1:PORT/' },
    'a trailing comma': { endpoints: 'https://127.0.0.1:PORT,' },
    'only a port': { endpoints: ':PORT', ...PLAIN },
    'a dead one first': { endpoints: 'https://127.0.0.1:DEAD,https://127.0.0.1:PORT' },
    'a silent one first': { endpoints: '127.0.0.1:SILENT,127.0.0.1:PORT' },
    'a dead one last': { endpoints: '127.0.0.1:PORT,127.0.0.1:DEAD', usesVariables: true },
    'one with a wrong name first': {
      endpoints: 'https://localhost:PORT,https://127.0.0.1:PORT',
      server: { hosts: ['127.0.0.1'] },
    },
    IPv6: { endpoints: 'https://[::1]:PORT', server: { hosts: ['::1'] } },
    'IPv6 in full, without a scheme': {
      endpoints: '[0:0:0:0:0:0:0:1]:PORT',
      server: { hosts: ['::1'] },
    },
  },
  names: {
    'a host name in another case': { ...BY_NAME, server: { hosts: ['LocalHost'] } },
    'a host name for an address': { server: { hosts: ['localhost'] }, ...WRONG_NAME },
    'another address': { server: { hosts: ['127.0.0.2'] }, ...WRONG_NAME },
    'the TLS server name that replaces an address': {
      server: { hosts: ['ip-address.invalid'] },
      ...WRONG_NAME,
    },
    'IPv4 for IPv6': { endpoints: 'https://[::1]:PORT', ...WRONG_NAME },
    'only a common name': { ...BY_NAME, server: { name: 'localhost', hosts: [] }, ...WRONG_NAME },
    'a bare wildcard': { ...BY_NAME, server: { hosts: ['*'] }, ...WRONG_NAME },
  },
  trust: {
    'a bundle with an unrelated and an expired CA': trusting(stranger, expired, root),
    'a bundle with two CAs of one name': {
      server: { hasKeyIds: true },
      ...trusting(namesake, root),
    },
    "a certificate with its CA's name": { server: { name: 'root', hasKeyIds: true } },
    "a pinned certificate with its CA's name": { server: { name: 'root' }, ...PINNED },
    'another CA of the same name': { ...trusting(namesake), ...UNTRUSTED },
    'a server that sends its chain': { server: { issuer: intermediate, hasChain: true } },
    'a server that omits its chain': { server: { issuer: intermediate }, ...UNTRUSTED },
    'a bundle that completes the chain': {
      server: { issuer: intermediate },
      ...trusting(root, intermediate),
    },
    'a sibling intermediate CA': {
      server: { issuer: sibling, hasChain: true },
      ...trusting(intermediate),
      ...UNTRUSTED,
    },
    'an expired intermediate CA in the file': {
      server: { issuer: expired },
      ...trusting(expired),
      ...EXPIRED,
    },
    'an expired intermediate CA in the chain': {
      server: { issuer: expired, hasChain: true },
      ...EXPIRED,
    },
    'a pinned certificate': PINNED,
    'a pinned certificate that is sent with its chain': {
      server: { issuer: intermediate, hasChain: true },
      ...PINNED,
    },
    'a pinned certificate that has expired': { server: { days: -1 }, ...PINNED, ...EXPIRED },
    'a server certificate for clients only': {
      server: { uses: ['clientAuth'] },
      etcdctl: /key usage/,
      syncer: 'TLS_UNTRUSTED',
    },
    'no CA': { ...NO_CA, ...UNTRUSTED },
    "the system's bundle": { ...NO_CA, systemCa: 'SSL_CERT_FILE' },
    "the system's folder": { ...NO_CA, systemCa: 'SSL_CERT_DIR' },
    "a CA file, which replaces the system's": {
      ...trusting(stranger),
      systemCa: 'SSL_CERT_FILE',
      ...UNTRUSTED,
    },
  },
  'client certificates': {
    'one with its chain': { client: { issuer: intermediate, hasChain: true } },
    'one for clients only, without names': { client: { hosts: [], uses: ['clientAuth'] } },
    'one for servers only': { client: { uses: ['serverAuth'] }, ...REFUSED },
    'one from another CA': { client: { issuer: stranger }, ...REFUSED },
    'an expired one': { client: { days: -1 }, ...REFUSED },
    none: { files: () => ({ cert: undefined, key: undefined }), ...REFUSED },
  },
  keys: {
    'RSA in PKCS #1': { ...RSA, files: ({ key }) => ({ key: encode(key, 'pkcs1') }) },
    'RSA with TLS 1.2': { ...RSA, ...TLS_1_2 },
    'RSA with 1024 bits': withKeys(generateKeyPairSync('rsa', { modulusLength: 1024 })),
    'P-256 in SEC 1, after its parameters': {
      files: ({ key }) => ({ key: EC_PARAMETERS + encode(key, 'sec1') }),
    },
    'P-521': P_521,
    'P-521 with TLS 1.2': { ...P_521, ...TLS_1_2 },
    Ed25519: withKeys(generateKeyPairSync('ed25519')),
    'an encrypted one': {
      files: ({ key }) => ({ key: encode(key, 'pkcs8', 'secret') }),
      ...BAD_FILES,
    },
    'that of another certificate': { files: () => ({ key: stranger.keyPem }), ...BAD_FILES },
    none: { files: () => ({ key: undefined }), ...BAD_FILES },
  },
  files: {
    'the certificate, then its key': {
      files: ({ cert, key }) => ({ cert: cert + key, key: cert + key }),
    },
    'the key, then its certificate': {
      files: ({ cert, key }) => ({ cert: key + cert, key: key + cert }),
    },
    CRLF: inEachFile(pem => pem.replaceAll('\n', '\r\n')),
    'no final newline': inEachFile(pem => pem.trimEnd()),
    'trailing spaces': inEachFile(pem => pem.replaceAll('\n', ' \n')),
    'blank lines': inEachFile(pem => pem.replaceAll('\n', '\n\n')),
    'unwrapped lines': inEachFile(pem => pem.replace(/(?<!-)\n(?!-)/g, '')),
    'surrounding text': inEachFile(pem => `Bag Attributes\n    friendlyName: etcd\n${pem}# end\n`),
    'a CA that is commented out': {
      files: ({ cacert }) => ({ cacert: stranger.pem.replace(/^(?=.)/gm, '# ') + cacert }),
    },
    DER: { files: ({ cert }) => ({ cert: new X509Certificate(cert).raw }), ...BAD_FILES },
  },
  logins: {
    'user:password': { login: { user: `root:${PASSWORD}` }, usesVariables: true },
    'a separate password': { login: { user: 'root', password: PASSWORD }, usesVariables: true },
    'a wrong password, with the common name root': {
      login: { user: 'root:wrong' },
      client: { name: 'root, O=clients' },
      usesVariables: true,
      etcdctl: /authentication failed/,
      syncer: 'SOURCE_UNAUTHORISED',
    },
    'the common name as the user': { login: {}, client: { name: 'root, O=clients' } },
    'a common name that is no user': {
      login: {},
      etcdctl: /permission denied/,
      syncer: 'SOURCE_PERMISSION',
    },
  },
  'known differences': {
    // --peer-auto-tls needs this.
    'a pinned certificate needs no matching name': {
      server: { hosts: ['other.test'] },
      ...PINNED,
      etcdctl: /SANs/,
    },
    'a path is refused, not ignored': {
      endpoints: 'https://127.0.0.1:PORT/v3',
      syncer: 'CONFIG_INVALID',
    },
    '--user selects writes, so it is no login': {
      login: { user: `root:${PASSWORD}` },
      syncer: 'CONFIG_INVALID',
    },
    "a certificate with its CA's name needs key identifiers": {
      server: { name: 'root' },
      ...AMBIGUOUS,
    },
    'two CAs of one name need key identifiers': { ...trusting(namesake, root), ...AMBIGUOUS },
  },
};
