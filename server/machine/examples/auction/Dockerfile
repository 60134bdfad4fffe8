# Adds Node and this folder's code to raftd's image. In a clone of raftd, FOLDER/start.sh compose builds and starts it.
FROM raftd
USER root
RUN apt-get update && apt-get install -y --no-install-recommends nodejs && rm -rf /var/lib/apt/lists/* \
    && mkdir -p /app/node_modules && ln -s /usr/share/raftd/javascript /app/node_modules/raftd-client
# Add other files by name, so that no token, key or backup gets into the image.
COPY --chown=raftd *.mjs index.html /app/
USER raftd
ENV RAFTD_MACHINE="exec:node /app/auction.mjs"
