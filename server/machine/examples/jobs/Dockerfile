# Adds Python and this folder to raftd's image. Build that first, in a clone of raftd: docker build -t raftd .
FROM raftd
USER root
ENV PYTHONPATH=/usr/share/raftd/python
RUN apt-get update && apt-get install -y --no-install-recommends python3 && rm -rf /var/lib/apt/lists/* \
    && python3 -m compileall -q "$PYTHONPATH"
COPY --chown=raftd . /app
USER raftd
ENV RAFTD_MACHINE="exec:python3 /app/jobs.py"
