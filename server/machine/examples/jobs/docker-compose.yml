# This folder runs under raftd's own docker-compose.yml: see docs/containers.md, "Run your own code".
# This file only prints that. Without it, compose would search the parent folders, and might start another cluster.
services:
  node1:
    image: >-
      ${RUN_IN_THE_CLONE:?start this folder from the top of a clone of raftd, with `server/package/deploy.sh FOLDER`.
      If you have data of the example of 0.6.0, first run `sed -i.bak 's/Service/Machine/; /^def waiting/,/^@/d' jobs.py` here.
      See Move from a Machine in docs/machine-interface.md}
