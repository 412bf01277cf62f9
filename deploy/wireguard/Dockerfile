# A WireGuard gateway into an overlay. See docs/guides/access.md.
FROM debian:13-slim
RUN apt-get update && \
    apt-get install -y --no-install-recommends dnsmasq-base iproute2 nftables wireguard-go \
      wireguard-tools && \
    rm -rf /var/lib/apt/lists
COPY gateway /usr/local/bin/
CMD ["gateway"]
