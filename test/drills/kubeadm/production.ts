// The cluster that the guide's reader already has, and the checks that its workload is intact.
import { randomBytes } from 'node:crypto';
import type { Findings } from '../findings.ts';
import { APPLICATION_IMAGE } from './images.ts';
import type { Server } from './server.ts';

export const CONTROL_PLANE_NAME = 'k8s.example.com';
const ENCRYPTION = '/etc/kubernetes/enc';
const PASSWORD = 'correct-horse-battery';
const SHOP = 'kubectl -n shop';

/** The pod on b2, as it was before the guide began. */
export interface Witness {
  readonly identity: string;
  readonly token: string;
}

/** Runs `web` on the control plane node a1, and `cart` on the worker b2. */
export async function startProduction(a1: Server, b2: Server, version: string): Promise<Witness> {
  a1.write(`${ENCRYPTION}/config.yaml`, JSON.stringify(encryptionConfig()));
  a1.write('/tmp/kubeadm.json', JSON.stringify(clusterConfig(version)));
  await a1.run(`kubeadm init --config=/tmp/kubeadm.json --skip-phases=addon
    kubectl taint node a1 node-role.kubernetes.io/control-plane-
    kubectl create namespace shop
    ${SHOP} create secret generic database --from-literal=password=${PASSWORD}`);
  await deploy(a1, 'web');
  await b2.run(await a1.run('kubeadm token create --print-join-command'));
  await a1.run(`kubectl taint node a1 node-role.kubernetes.io/control-plane:NoSchedule
    kubectl label node a1 topology.kubernetes.io/zone=a
    kubectl label node b2 topology.kubernetes.io/zone=b`);
  await deploy(a1, 'cart');
  const tokenFile = '/var/run/secrets/kubernetes.io/serviceaccount/token';
  const token = await a1.run(`${SHOP} exec deployment/cart -- cat ${tokenFile}`);
  return { identity: await identifyCart(a1), token };
}

export async function deploy(server: Server, name: string): Promise<void> {
  await server.run(`${SHOP} create deployment ${name} --image=${APPLICATION_IMAGE}
    ${SHOP} wait deployment ${name} --for=condition=Available --timeout=4m`);
}

/** Uses the API server that the control plane's name leads to. */
export async function checkWorkload(
  server: Server,
  witness: Witness,
  findings: Findings,
  when: string,
): Promise<void> {
  const identity = await identifyCart(server);
  findings.check(`${when}: the pod was not restarted`, identity === witness.identity, identity);
  const user = await authenticate(server, witness.token);
  findings.check(`${when}: its old token`, user === 'system:serviceaccount:shop:default', user);
  const secret = `${SHOP} get secret database -o jsonpath={.data.password} | base64 -d`;
  const password = await server.run(secret);
  findings.check(`${when}: the encrypted secret`, password === PASSWORD, password);
}

/** Returns the user that production takes a token for, or its error. */
export async function authenticate(server: Server, token: string): Promise<string> {
  const { output } = await server.execute(`kubectl --kubeconfig=/dev/null --token=${token} \
    --server=https://${CONTROL_PLANE_NAME}:6443 --certificate-authority=/etc/kubernetes/pki/ca.crt \
    auth whoami -o jsonpath={.status.userInfo.username}`);
  return output.trim();
}

export async function checkEncrypted(member: Server, findings: Findings): Promise<void> {
  const found = await member.run(
    `grep -aoh -e k8s:enc:secretbox -e ${PASSWORD} /var/lib/etcd/member/snap/db | sort -u`,
  );
  findings.check("secrets in the standby's database", found === 'k8s:enc:secretbox', found);
}

/** The start time comes from the process itself, since the pod's status may be stale. */
async function identifyCart(server: Server): Promise<string> {
  const fields = '{.items[*].metadata.name} on {..nodeName}, {..restartCount} restarts';
  const pod = await server.run(`${SHOP} get pods -l app=cart -o jsonpath='${fields}'`);
  const stat = await server.run(`${SHOP} exec deployment/cart -- cat /proc/1/stat`);
  return `${pod}, started at tick ${stat.split(' ')[21]}`;
}

function clusterConfig(kubernetesVersion: string): object {
  return {
    apiVersion: 'kubeadm.k8s.io/v1beta4',
    kind: 'ClusterConfiguration',
    kubernetesVersion,
    controlPlaneEndpoint: `${CONTROL_PLANE_NAME}:6443`,
    apiServer: {
      extraArgs: [{ name: 'encryption-provider-config', value: `${ENCRYPTION}/config.yaml` }],
      extraVolumes: [{ name: 'enc', hostPath: ENCRYPTION, mountPath: ENCRYPTION }],
    },
  };
}

function encryptionConfig(): object {
  const keys = [{ name: 'first', secret: randomBytes(32).toString('base64') }];
  return {
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'EncryptionConfiguration',
    resources: [{ resources: ['secrets'], providers: [{ secretbox: { keys } }] }],
  };
}
