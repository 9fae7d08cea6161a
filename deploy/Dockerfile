# syntax=docker/dockerfile:1
# Build from the root of the repository:
#   docker build -f deploy/Dockerfile -t etcd-syncer:0.1.0 .
# Run with a read-only root; /data is all that is written:
#   docker run --read-only --cap-drop=ALL --security-opt=no-new-privileges -v etcd-syncer:/data \
#     -p 2390:2390 etcd-syncer:0.1.0 run --source-endpoints=... --dest-endpoints=... \
#     --listen-peer-urls=http://0.0.0.0:2390 --initial-advertise-peer-urls=http://10.0.0.9:2390
# No HEALTHCHECK: it would not see the flags of `run`, which may have another address, or https. Give one with the container:
#   --health-cmd='etcd-syncer status'
#   --health-cmd='etcd-syncer status --http-url=https://HOST:9380 --http-server-ca-file=/tls/ca.crt'
# lmdb brings a compiled part for glibc, so a base with musl (alpine) does not do.
# Node.js 24 catches up fastest: see docs/performance.md.
ARG NODE_IMAGE=node:24-bookworm-slim

FROM ${NODE_IMAGE} AS build
WORKDIR /build
COPY package.json package-lock.json .npmrc ./
COPY scripts/build.mjs scripts/finish-build.mjs scripts/
RUN ["npm", "ci", "--no-audit", "--no-fund"]
COPY tsconfig.json tsconfig.build.json ./
COPY src src
RUN ["npm", "run", "build"]
RUN ["npm", "prune", "--omit=dev", "--no-audit", "--no-fund"]
# The data directory must belong to the user before a volume is put over it.
RUN ["mkdir", "-p", "/empty"]

FROM ${NODE_IMAGE}
WORKDIR /app
COPY --from=build /build/package.json ./
COPY --from=build /build/node_modules node_modules
COPY --from=build /build/dist dist
COPY LICENSE ./
# What messages and `explain` refer to.
COPY docs docs
# For `docker exec` and `kubectl exec`.
RUN ["ln", "-s", "/app/dist/cli/main.js", "/usr/local/bin/etcd-syncer"]
COPY --from=build --chown=65532:65532 /empty /data
# No other options here: a variable goes before a configuration file.
ENV NODE_ENV=production \
    ETCD_SYNCER_DATA_DIR=/data
USER 65532:65532
VOLUME /data
EXPOSE 2390 9380
STOPSIGNAL SIGTERM
ENTRYPOINT ["node", "/app/dist/cli/main.js"]
CMD ["run"]
