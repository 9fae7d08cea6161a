import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import { credentialLines, SERVICE_USER, unitPath } from '../config/systemd.ts';
import { isBucket } from '../history/archive/stores/open-store.ts';
import { credentialsFolder } from './certificates.ts';
import { exists, type NewFiles } from './new-files.ts';
import { HIDDEN } from './service.ts';

/* Lets the systemd unit, which has a sandbox and none of root's variables, use an archive's store. */

/** Without those that name a file, which the sandbox may hide. */
const SDK_VARIABLE = /^AWS_(?!.*_FILE$|CA_BUNDLE$)/;

/** Returns the lines for the unit's drop-in. */
export function archiveAccess(
  out: string,
  url: string,
  environment: NodeJS.ProcessEnv,
  files: NewFiles,
): string[] {
  if (isBucket(url)) return bucketAccess(out, environment, files);
  if (HIDDEN.test(`${url}/`)) {
    const text = `the service's sandbox hides ${url}: choose an --archive outside /home, /root and the temporary folders`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  return [
    `# The folder belongs to the user ${SERVICE_USER}, which replaces the dynamic one once it exists.`,
    // With the dash, a volume that is not mounted does not keep the service from starting.
    `ReadWritePaths="-${unitPath(url).replaceAll('"', '\\"')}"`,
  ];
}

/** Passes on what the AWS SDK has used to test the store. An instance's role needs nothing. */
function bucketAccess(out: string, environment: NodeJS.ProcessEnv, files: NewFiles): string[] {
  if (environment.AWS_SESSION_TOKEN) {
    const text =
      "the credentials with AWS_SESSION_TOKEN will expire, and the service could not renew them: use an access key of its own, or this host's role";
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const folder = join(environment.HOME || homedir(), '.aws');
  const needsProfile = !environment.AWS_ACCESS_KEY_ID || environment.AWS_PROFILE;
  const paths = {
    ...(needsProfile && {
      AWS_SHARED_CREDENTIALS_FILE:
        environment.AWS_SHARED_CREDENTIALS_FILE || join(folder, 'credentials'),
      AWS_CONFIG_FILE: environment.AWS_CONFIG_FILE || join(folder, 'config'),
    }),
    AWS_CA_BUNDLE: environment.AWS_CA_BUNDLE,
    NODE_EXTRA_CA_CERTS: environment.NODE_EXTRA_CA_CERTS,
  };
  const lines = Object.entries(paths).flatMap(([variable, path]) =>
    path && exists(path) ? credentialLines(variable.toLowerCase(), variable, resolve(path)) : [],
  );
  const variables = sdkVariablesText(environment);
  if (variables === '') return lines;
  // Every user can read a drop-in.
  const file = sdkVariablesFileOf(out);
  files.write(file, variables);
  return [...lines, `EnvironmentFile=${unitPath(file)}`];
}

export function sdkVariablesFileOf(out: string): string {
  return join(credentialsFolder(out), 'aws.env');
}

export function sdkVariablesText(environment: NodeJS.ProcessEnv): string {
  const lines = Object.entries(environment).flatMap(([name, value]) =>
    SDK_VARIABLE.test(name) && value ? `${name}="${value.replaceAll(/["\\`$]/g, '\\$&')}"\n` : [],
  );
  return lines.toSorted().join('');
}
