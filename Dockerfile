# The worker image; see docs/install.md. test/runs/package/image.long.test.ts executes these steps.

FROM node:26-trixie-slim AS build
WORKDIR /source
COPY . .
RUN npm ci --ignore-scripts --no-audit --no-fund && npm run build && npm pack --ignore-scripts --silent
# The image contains the files of the npm package, with the dependency versions that the tests used.
WORKDIR /opt/rollgate
RUN tar -xzf /source/rollgate-*.tgz --strip-components=1 \
    && cp /source/package-lock.json . \
    && npm ci --omit=dev --ignore-scripts --no-audit --no-fund \
    && chmod -R a+rX . \
    && chmod 755 dist/client/cli/main.js

# pg_dump must be no older than the source and no newer than the target of a major upgrade. Version 17 covers
# the targets 17 and 18, and version 15 covers the target 16.
FROM debian:bookworm-slim AS postgresql-15
WORKDIR /tmp
RUN apt-get update && apt-get download postgresql-client-15 && dpkg --extract postgresql-client-15_*.deb /client

FROM node:26-trixie-slim
# OpenSSH fails for a UID without a passwd entry. libnss-unknown provides an entry for any UID.
# useradd must run first, because every UID appears to be taken afterward.
RUN useradd --uid 10001 --user-group --home-dir /var/lib/rollgate rollgate \
    && apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates libnss-unknown openssh-client postgresql-client-17 tini \
    && rm -rf /var/lib/apt/lists/*
COPY --from=postgresql-15 /client/usr/lib/postgresql/15/bin/pg_dump /usr/local/bin/pg_dump-15
COPY --from=build /opt/rollgate /opt/rollgate
# Container engines run an arbitrary UID in group 0, so that group can write to the volume.
RUN ln -s /opt/rollgate/dist/client/cli/main.js /usr/local/bin/rollgate \
    && install -d -o rollgate -g 0 -m 770 /var/lib/rollgate \
    && printf '%s\n' 'IdentityFile /etc/rollgate/ssh_key' 'GlobalKnownHostsFile /etc/rollgate/known_hosts' \
       >/etc/ssh/ssh_config.d/rollgate.conf
ENV HOME=/var/lib/rollgate
USER 10001:10001
WORKDIR /var/lib/rollgate
VOLUME /var/lib/rollgate
# tini forwards signals and reaps orphaned processes.
ENTRYPOINT ["tini", "--", "rollgate"]
CMD ["worker"]
