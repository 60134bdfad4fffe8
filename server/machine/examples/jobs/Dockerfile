# Adds Python and this folder's code to raftd's image. In a clone of raftd, server/package/deploy.sh FOLDER builds and starts both.
FROM raftd
USER root
RUN apt-get update && apt-get install -y --no-install-recommends python3-venv && rm -rf /var/lib/apt/lists/* \
    && python3 -m venv --system-site-packages /opt/venv && python3 -m compileall -q /usr/share/raftd/python
ENV PATH=/opt/venv/bin:$PATH
COPY requirements.txt /app/
RUN pip install --no-cache-dir --disable-pip-version-check -r /app/requirements.txt
COPY --chown=raftd . /app
USER raftd
ENV RAFTD_MACHINE="exec:python3 /app/jobs.py"
