// Everything that `npm run package` fetches and package-lock.json does not list.

export interface Platform {
  /** The architecture as Debian and Go name it. */
  readonly arch: string;
  /** The architecture as Node.js and npm name it. */
  readonly cpu: string;
  /** From `npm view node-linux-CPU@VERSION dist.integrity`. */
  readonly nodeIntegrity: string;
  /** nFPM's release archive for a build host of this architecture. */
  readonly nfpm: { readonly file: string; readonly sha256: string };
}

export const NODE_VERSION = '26.15.1';

export const NFPM_VERSION = '2.47.0';
/** `Sum` from `go mod download -json`. The module's own go.sum pins its dependencies. */
export const NFPM_MODULE_SUM = 'h1:0bioJAjWaMPntgDqynP4ze0Wt4zYqYSFJ5/BBy9XIGI=';

export const PLATFORMS: readonly Platform[] = [
  {
    arch: 'amd64',
    cpu: 'x64',
    nodeIntegrity:
      'sha512-82fwYN3CqtVzekJVN9X42nvUc15qwR7kfgT0+njmxH/edUbwyqicOE+8pZ0CMxFqb1lZRi6kUjpoN7JQ5fkmLQ==',
    nfpm: {
      file: `nfpm_${NFPM_VERSION}_Linux_x86_64.tar.gz`,
      sha256: '0660ca602b2d2d2ae4781a06c692b3eeb9d437ffea05b831d76e41f4a3188783',
    },
  },
  {
    arch: 'arm64',
    cpu: 'arm64',
    nodeIntegrity:
      'sha512-NK7EaNKQmgpHGI3bk48eZsXdgLUlg5Bj3kFw0xZqdDcNnZqlIZzcmUeR9NmMTIanFSIpVzrcTi9zOzfdFoyxFQ==',
    nfpm: {
      file: `nfpm_${NFPM_VERSION}_Linux_arm64.tar.gz`,
      sha256: '1c0f5f2999b9a974bfb04fdb0cc3306096de530ac5dbb25d739cc5f5219c919c',
    },
  },
];
