# Adds Node and a service to raftd's image. server/package/deploy.sh copies this file into a folder with the service's file.
# Each run overwrites that folder, so edit only a copy of it.
FROM raftd AS interpreter
USER root
RUN apt-get update && apt-get install -y --no-install-recommends nodejs ca-certificates && rm -rf /var/lib/apt/lists/*

# npm is large, so only a folder with a package.json gets it. The empty marker keeps its layer cached when that file changes.
FROM interpreter AS needs
COPY Dockerfile package*.json /list/
RUN mkdir /needs && if [ -e /list/package.json ]; then touch /needs/npm; fi

# The lists do not reach the last stage, because their URLs may have tokens. raftd's image has the library raftd-client.
FROM interpreter AS packages
COPY --from=needs /needs /needs
RUN [ ! -e /needs/npm ] || { apt-get update && apt-get install -y --no-install-recommends npm; }
WORKDIR /list
COPY Dockerfile package*.json ./
RUN [ ! -e package.json ] || { npm pkg delete scripts devDependencies dependencies.raftd-client && npm install --no-audit --no-fund; }
RUN mkdir -p node_modules && rm -f node_modules/.package-lock.json && ln -s /usr/share/raftd/javascript node_modules/raftd-client

FROM interpreter
COPY --from=packages /list/node_modules /app/node_modules
COPY --chown=raftd *.mjs /app/
USER raftd
# Debian 12 has Node 18, which otherwise lacks the global `crypto`.
ENV NODE_OPTIONS=--experimental-global-webcrypto
ENV RAFTD_MACHINE="exec:node /app/@FILE@"
