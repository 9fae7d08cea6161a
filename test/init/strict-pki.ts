import { appendFileSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  clientFlags,
  type createKubeadmFolder,
  type Identity,
  memberTls,
} from '../kit/etcd-pki.ts';
import { runCommand } from '../kit/run-command.ts';

const ECDSA = '-newkey ec -pkeyopt ec_paramgen_curve:P-256';
const LEAF =
  '-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:other.test,DNS:peers.test,IP:127.0.0.1';

/**
 * Like `createKubeadmFolder`, for members with RSA keys, the common name "member" and further flags.
 * A separate peer CA has k3s's file names. With an intermediate CA, the members trust only the root.
 */
export function strictPki(
  flags: readonly string[],
  { hasPeerCa = false, isIntermediate = false } = {},
): typeof createKubeadmFolder {
  return async dir => {
    mkdirSync(dir);
    const crt = (name: string): string => join(dir, `${name}.crt`);
    const create = async (name: string, options: string, issuer?: string): Promise<Identity> => {
      const signer = issuer === undefined ? '' : ` -CA ${issuer}.crt -CAkey ${issuer}.key`;
      const line = `req -x509 -nodes -days 900 -keyout ${name}.key -out ${name}.crt ${options}${signer}`;
      await runCommand('openssl', line.split(' '), { cwd: dir });
      if (isIntermediate && issuer) appendFileSync(crt(name), readFileSync(crt(issuer)));
      return {
        ca: crt(isIntermediate ? 'root' : (issuer ?? name)),
        cert: crt(name),
        key: join(dir, `${name}.key`),
      };
    };
    const [serverCa, peerCa] = hasPeerCa ? ['server-ca', 'peer-ca'] : ['ca', 'ca'];
    if (isIntermediate) await create('root', `${ECDSA} -subj /CN=root`);
    for (const name of new Set([serverCa, peerCa]))
      await create(name, `${ECDSA} -subj /CN=${name}`, isIntermediate ? 'root' : undefined);
    const member = `-newkey rsa:2048 -subj /CN=member ${LEAF}`;
    const server = await create('for-clients', member, serverCa);
    const peer = hasPeerCa ? await create('for-peers', member, peerCa) : server;
    await create('ecdsa', `${ECDSA} -subj /CN=ecdsa ${LEAF}`, peerCa);
    const tls = memberTls({ server, peer });
    return {
      tls: { ...tls, peer: [...(tls.peer ?? []), ...flags] },
      ctlFlags: clientFlags('', server),
    };
  };
}
