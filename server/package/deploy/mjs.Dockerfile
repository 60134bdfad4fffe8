# Adds Node and a service to raftd's image. server/package/deploy.sh copies this file into a folder with the service's file.
# Each run overwrites that folder, so edit only a copy of it.
FROM node:26-trixie-slim AS node

FROM raftd AS interpreter
USER root
RUN apt-get update && apt-get install -y --no-install-recommends libatomic1 ca-certificates && rm -rf /var/lib/apt/lists/*
COPY --from=node /usr/local /usr/local

# The lists do not reach the last stage, because their URLs may have tokens. raftd's image has the library raftd-client.
FROM interpreter AS packages
WORKDIR /list
COPY Dockerfile package*.json ./
RUN [ ! -e package.json ] || { npm pkg delete scripts devDependencies dependencies.raftd-client && npm install --no-audit --no-fund; }
RUN mkdir -p node_modules && rm -f node_modules/.package-lock.json && ln -s /usr/share/raftd/javascript node_modules/raftd-client

FROM interpreter
COPY --from=packages /list/node_modules /app/node_modules
COPY --chown=raftd *.mjs /app/
USER raftd
ENV RAFTD_MACHINE="exec:node /app/@FILE@"
