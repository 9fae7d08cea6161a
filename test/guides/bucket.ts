// The bucket `backups`, in a SeaweedFS that stands in for Amazon S3.
import type { Shell } from '../kit/shell.ts';
import type { Host } from '../kit/sites/host.ts';
import { untilPrints } from './example.ts';
import { logIn } from './login.ts';

export const KEY_ID = 'archive-writer';
export const SECRET = 'secret-of-the-writer';

/** Returns the store's address. */
export async function startBucket(host: Host): Promise<string> {
  const shell = await logIn(host.launcher);
  const endpoint = `http://${host.address()}:8333`;
  await useBucket(shell, endpoint);
  await shell.run(`AWS_ACCESS_KEY_ID=${KEY_ID} AWS_SECRET_ACCESS_KEY=${SECRET} weed server -s3 \
    -dir=. -ip=${host.address()} -master.peers=none -master.telemetry=false -volume.max=100 \
    -master.volumeSizeLimitMB=64 -s3.localSocket=/run/s3.sock -filer.localSocket=/run/filer.sock \
    >weed.log 2>&1 &`);
  await untilPrints(shell, 'rclone mkdir store:backups && echo created', /^created/m);
  return endpoint;
}

/** Points etcd-syncer at the store, without credentials, and gives rclone the remote `store`. */
export async function useBucket(shell: Shell, endpoint: string): Promise<void> {
  await shell.run(`export HOME=$PWD KEY_ID=${KEY_ID} SECRET=${SECRET} \
    AWS_ENDPOINT_URL=${endpoint} AWS_EC2_METADATA_DISABLED=true RCLONE_CONFIG= \
    RCLONE_CONFIG_STORE_{TYPE=s3,PROVIDER=SeaweedFS,ENDPOINT=${endpoint}} \
    RCLONE_CONFIG_STORE_{ACCESS_KEY_ID=${KEY_ID},SECRET_ACCESS_KEY=${SECRET}}`);
}
