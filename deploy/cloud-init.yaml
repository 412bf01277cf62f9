#cloud-config
# Installs Shoal on a Debian or Ubuntu cloud image. See docs/install.md.
# Replace the four words in capitals: the host name, a public SSH key, the address from which the
# host can download the .deb file, and that file's SHA-256 sum.
hostname: NAME
ssh_authorized_keys: ["KEY"]
runcmd:
  - |
    set -e
    directory=$(mktemp -d)
    /usr/lib/apt/apt-helper -o Acquire::Retries=10 download-file \
      "URL" "$directory/shoal.deb" SHA256:CHECKSUM
    export DEBIAN_FRONTEND=noninteractive LC_ALL=C
    # A short form of deploy/wait-for-apt, which the new host does not have.
    wait_for_apt() {
      for second in $(seq 900); do
        "$@" 2>"$directory/errors" && return
        lock=$(grep '^E: Could not get lock' "$directory/errors") || break
        [ "$second" != 1 ] || echo "waiting up to 900 s for the ${lock#*get }"
        sleep 1
      done
      cat "$directory/errors" >&2
      return 1
    }
    wait_for_apt apt-get -qq update || true  # The source that failed may not be needed.
    wait_for_apt apt-get -qq install -y "$directory/shoal.deb"
    rm -r "$directory"
