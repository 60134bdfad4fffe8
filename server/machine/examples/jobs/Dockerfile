# Adds Python and this folder's code to raftd's image. In a clone of raftd, server/package/deploy.sh FOLDER builds and starts both.

# Selects the Python files, except in hidden folders and virtual environments, so that no token, key or backup gets into the image.
FROM raftd AS code
USER root
COPY . /folder
RUN mkdir /code && cd /folder && find . -mindepth 1 -type d \( -name '.*' -o -exec test -e {}/pyvenv.cfg \; \) -prune \
    -o ! -type d -name '*.py' -exec cp -P --parents -t /code {} +

FROM raftd
USER root
RUN apt-get update && apt-get install -y --no-install-recommends python3-venv && rm -rf /var/lib/apt/lists/* \
    && python3 -m venv --system-site-packages /opt/venv && python3 -m compileall -q /usr/share/raftd/python
ENV PATH=/opt/venv/bin:$PATH
COPY requirements.txt /app/
RUN pip install --no-cache-dir --disable-pip-version-check -r /app/requirements.txt
COPY --from=code --chown=raftd /code /app
# Add data files by name: COPY --chown=raftd prices.json /app/
USER raftd
ENV RAFTD_MACHINE="exec:python3 /app/jobs.py"
