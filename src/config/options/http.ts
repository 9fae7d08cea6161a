import { APPLIES } from '../../base/model/configuration.ts';
import { COMMANDS_USING, file, type OptionTable, secretFile, type ValuesOf } from '../option.ts';
import { listenAddress, url } from '../values.ts';

/** Options for the HTTP port of a running process, and for the commands that connect to it. */
export const HTTP_OPTIONS = {
  httpListen: {
    schema: listenAddress,
    default: '127.0.0.1:9380',
    placeholder: '<host:port>',
    help: 'address to listen on for health checks, metrics, status and admin requests; 0.0.0.0 includes IPv6',
    commands: COMMANDS_USING.httpServer,
    appliesTo: APPLIES.always,
  },
  httpCertFile: {
    ...file('server certificate for --http-listen; enables HTTPS'),
    commands: COMMANDS_USING.httpServer,
    appliesTo: APPLIES.always,
  },
  httpKeyFile: {
    ...secretFile('private key for --http-cert-file'),
    commands: COMMANDS_USING.httpServer,
    appliesTo: APPLIES.always,
  },
  httpClientCaFile: {
    ...file('CA bundle that verifies client certificates for admin requests'),
    commands: COMMANDS_USING.httpServer,
    appliesTo: APPLIES.always,
  },
  httpTokenFile: {
    ...secretFile(
      'file with the token for remote admin requests, at least 16 bytes; commands on the same host need only --data-dir',
    ),
    commands: COMMANDS_USING.httpServer,
    appliesTo: APPLIES.always,
  },
  httpUrl: {
    schema: url.optional(),
    placeholder: '<url>',
    help: 'URL of the running etcd-syncer (default: the admin socket in --data-dir, or else --http-listen)',
    commands: COMMANDS_USING.httpClient,
    appliesTo: APPLIES.always,
  },
  httpServerCaFile: {
    ...file('CA bundle that verifies the server certificate of --http-url'),
    commands: COMMANDS_USING.httpClient,
    appliesTo: APPLIES.always,
  },
  httpClientCertFile: {
    ...file('client certificate for admin requests to --http-url'),
    commands: COMMANDS_USING.httpClient,
    appliesTo: APPLIES.always,
  },
  httpClientKeyFile: {
    ...secretFile('private key for --http-client-cert-file'),
    commands: COMMANDS_USING.httpClient,
    appliesTo: APPLIES.always,
  },
} as const satisfies OptionTable;

export interface HttpConfig extends ValuesOf<typeof HTTP_OPTIONS> {}
