import { APPLIES } from '../../base/model/configuration.ts';
import { file, NEEDING, type OptionTable, secretFile, type ValuesOf } from '../option.ts';
import { listenAddress, url } from '../values.ts';

/** The HTTP port of a running process, and how commands ask there. */
export const HTTP_OPTIONS = {
  httpListen: {
    schema: listenAddress,
    default: '127.0.0.1:9380',
    placeholder: '<host:port>',
    help: 'health, metrics and status',
    commands: NEEDING.httpServer,
    appliesTo: APPLIES.always,
  },
  httpCertFile: {
    ...file('certificate of --http-listen, which then is https'),
    commands: NEEDING.httpServer,
    appliesTo: APPLIES.always,
  },
  httpKeyFile: {
    ...secretFile('key of --http-cert-file'),
    commands: NEEDING.httpServer,
    appliesTo: APPLIES.always,
  },
  httpClientCaFile: {
    ...file('CA whose client certificates are those of operators'),
    commands: NEEDING.httpServer,
    appliesTo: APPLIES.always,
  },
  httpTokenFile: {
    ...secretFile(
      'file with the token for remote admin requests, 16 bytes or more; commands on the same host need only --data-dir',
    ),
    commands: NEEDING.httpServer,
    appliesTo: APPLIES.always,
  },
  httpUrl: {
    schema: url.optional(),
    placeholder: '<url>',
    help: 'URL of the running etcd-syncer (default: the admin socket in --data-dir, or else --http-listen)',
    commands: NEEDING.httpClient,
    appliesTo: APPLIES.always,
  },
  httpServerCaFile: {
    ...file('CA that signed the certificate of --http-url'),
    commands: NEEDING.httpClient,
    appliesTo: APPLIES.always,
  },
  httpClientCertFile: {
    ...file('our certificate as an operator at --http-url'),
    commands: NEEDING.httpClient,
    appliesTo: APPLIES.always,
  },
  httpClientKeyFile: {
    ...secretFile('key of --http-client-cert-file'),
    commands: NEEDING.httpClient,
    appliesTo: APPLIES.always,
  },
} as const satisfies OptionTable;

export interface HttpConfig extends ValuesOf<typeof HTTP_OPTIONS> {}
