import type { Config } from './options.ts';

/* As in etcdctl, certificates imply TLS for an endpoint without a scheme. */

export function impliesTls(
  files: Partial<Pick<Config, 'sourceCacert' | 'sourceCert' | 'destCacert' | 'destCert'>>,
  side: 'source' | 'dest' = 'source',
): boolean {
  return (files[`${side}Cacert`] ?? files[`${side}Cert`]) !== undefined;
}

export function withScheme(endpoint: string, usesTls: boolean): string {
  return endpoint.includes('://') ? endpoint : `${usesTls ? 'https' : 'http'}://${endpoint}`;
}

/** Returns the item of `listed` that `endpoint` means. Without a scheme, it matches either one. */
export function findListed(endpoint: string, listed: readonly string[]): string | undefined {
  const urls = [withScheme(endpoint, false), withScheme(endpoint, true)];
  return listed.find(each => urls.includes(withScheme(each, false)));
}

/** Adds https:// wherever it is implied, so that no client has to consult the files for its scheme. */
export function withImpliedTls(config: Config): Config {
  const completing = (usesTls: boolean) => (endpoint: string) =>
    usesTls ? withScheme(endpoint, true) : endpoint;
  const atSource = completing(impliesTls(config, 'source'));
  const atDest = completing(impliesTls(config, 'dest'));
  const atService = completing(config.httpServerCaFile !== undefined);
  return {
    ...config,
    sourceEndpoints: config.sourceEndpoints.map(atSource),
    sourceClientEndpoints: config.sourceClientEndpoints.map(atSource),
    referenceMember: config.referenceMember && atSource(config.referenceMember),
    destEndpoints: config.destEndpoints.map(atDest),
    httpUrl: config.httpUrl && atService(config.httpUrl),
  };
}

/** False if the source's password would go to the destination in clear text, but not to the source. */
export function maySendSourceLogin(config: Config): boolean {
  return config.destEndpoints.every(isSecure) || !config.sourceEndpoints.every(isSecure);
}

function isSecure(url: string): boolean {
  return url.startsWith('https:');
}
