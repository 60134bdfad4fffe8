# Adds Node and this folder's code to raftd's image. In a clone of raftd, FOLDER/start.sh compose builds and starts it.
FROM node:26-trixie-slim AS node

FROM raftd
USER root
RUN apt-get update && apt-get install -y --no-install-recommends libatomic1 && rm -rf /var/lib/apt/lists/* \
    && mkdir -p /app/node_modules && ln -s /usr/share/raftd/javascript /app/node_modules/raftd-client
COPY --from=node /usr/local /usr/local
# Add other files by name, so that no token, key or backup gets into the image.
COPY --chown=raftd *.mjs index.html /app/
USER raftd
ENV RAFTD_MACHINE="exec:node /app/auction.mjs"
