# syntax=docker/dockerfile:1
# Build from the repository root:
#   docker build -f deploy/Dockerfile --build-arg BUILD_COMMIT=$(git rev-parse --short=8 HEAD) -t etcd-syncer:0.7.0 .
# The root file system can be read-only, because only /data is written:
#   docker run --read-only --cap-drop=ALL --security-opt=no-new-privileges -v etcd-syncer:/data \
#     -p 2390:2390 etcd-syncer:0.7.0 run --source-endpoints=... --dest-endpoints=... \
#     --listen-peer-urls=http://0.0.0.0:2390 --initial-advertise-peer-urls=http://10.1.0.4:2390
# There is no HEALTHCHECK, because the address and scheme depend on the flags of `run`. Pass one of these instead:
#   --health-cmd='etcd-syncer status'
#   --health-cmd='etcd-syncer status --http-url=https://HOST:9380 --http-server-ca-file=/tls/ca.crt'
# The base image must use glibc, not musl (Alpine), for lmdb's native module.
ARG NODE_IMAGE=node:26-bookworm-slim

FROM ${NODE_IMAGE} AS build
WORKDIR /build
COPY package.json package-lock.json .npmrc ./
COPY scripts/build.mjs scripts/bundle.mjs scripts/commit.mjs scripts/
RUN ["npm", "ci", "--no-audit", "--no-fund"]
COPY tsconfig.json ./
COPY src src
# The commit that `etcd-syncer version` reports. The build context has no Git repository.
ARG BUILD_COMMIT
RUN ["npm", "run", "build"]
RUN ["npm", "prune", "--omit=dev", "--no-audit", "--no-fund"]
COPY scripts/packaged-manual.mjs scripts/
COPY docs docs
COPY deploy deploy
RUN ["node", "-e", "import('./scripts/packaged-manual.mjs').then(({ adaptManual }) => adaptManual('.'))"]
# Becomes /data, which must be owned by the runtime user before a volume is mounted on it.
RUN ["mkdir", "-p", "/empty"]

FROM ${NODE_IMAGE}
WORKDIR /app
COPY --from=build /build/package.json ./
COPY --from=build /build/node_modules node_modules
COPY --from=build /build/dist dist
COPY LICENSE ./
# `explain` reads the runbooks, and error messages refer to these pages.
COPY --from=build /build/docs docs
COPY --from=build /build/deploy deploy
# For `docker exec` and `kubectl exec`.
RUN ["ln", "-s", "/app/dist/cli/main.js", "/usr/local/bin/etcd-syncer"]
COPY --from=build --chown=65532:65532 /empty /data
# Set no other options here: environment variables override the user's configuration file.
ENV NODE_ENV=production \
    ETCD_SYNCER_DATA_DIR=/data
USER 65532:65532
VOLUME /data
EXPOSE 2390 9380
STOPSIGNAL SIGTERM
ENTRYPOINT ["node", "/app/dist/cli/main.js"]
CMD ["run"]
