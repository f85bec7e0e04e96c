# A node: Python, the means to cut networks and watch processes, and the node's dependencies.
# The node's own code is uploaded at deploy time, so a changed line needs no new image.
#
# `labrys test` builds this by itself, with the wheels and certificates beside it. Plain syntax only:
# Debian's engine has nothing but the legacy builder, without heredocs, RUN --mount and COPY --link.
ARG BASE_IMAGE=python:3.12-slim-bookworm
FROM ${BASE_IMAGE}

# A base made by make-base-image has these already, and then no network is needed.
RUN for tool in ip iptables ps sshd; do \
        PATH="$PATH:/usr/sbin" command -v $tool >/dev/null || missing=yes; \
    done; \
    if [ -n "$missing" ]; then \
        apt-get update \
        && apt-get install -y --no-install-recommends iproute2 iptables openssh-server procps \
        && rm -rf /var/lib/apt/lists/*; \
    fi

# Some programs do not start without CA certificates, even if they never connect to anything.
COPY certificates.pem /tmp/
RUN mkdir -p /etc/ssl/certs && bundle=/etc/ssl/certs/ca-certificates.crt \
    && { [ -s $bundle ] || install -m 644 /tmp/certificates.pem $bundle; } \
    && rm /tmp/certificates.pem

# pip runs out of its own wheel: Debian's Python comes without it. This is the machine's only
# Python and nobody else's, so installing into it is what we want.
COPY wheels /tmp/wheels
RUN pip=$(echo /tmp/wheels/pip-*.whl)/pip \
    && python3 $pip install --no-index --find-links /tmp/wheels \
        --no-cache-dir --break-system-packages --root-user-action=ignore msgspec httptools \
    && rm -rf /tmp/wheels

CMD ["sleep", "infinity"]
