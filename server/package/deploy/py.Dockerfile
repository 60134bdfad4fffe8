# Adds Python and a service to raftd's image. server/package/deploy.sh copies this file into a folder with the service's file.
# Each run overwrites that folder, so edit only a copy of it.
FROM raftd AS interpreter
USER root
RUN apt-get update && apt-get install -y --no-install-recommends python3-venv && rm -rf /var/lib/apt/lists/* \
    && python3 -m compileall -q /usr/share/raftd/python

# The list and pip's records of it stay in this stage, because its URLs may have tokens. raftd's image has the library raftd-client.
FROM interpreter AS packages
RUN python3 -m venv --system-site-packages /opt/venv
WORKDIR /list
COPY Dockerfile requirements.tx[t] ./
RUN [ ! -e requirements.txt ] || { sed -i '/^[^#]*raftd[-_]client/d' requirements.txt \
    && /opt/venv/bin/pip install --no-cache-dir --disable-pip-version-check -r requirements.txt \
    && find /opt/venv -name direct_url.json -delete; }

FROM interpreter
COPY --from=packages /opt/venv /opt/venv
ENV PATH=/opt/venv/bin:$PATH
COPY --chown=raftd *.py /app/
USER raftd
ENV RAFTD_MACHINE="exec:python3 /app/@FILE@"
