#!/bin/sh
# The program of every container. Its environment says how it behaves:
#   NAME, RELEASE  what it answers on PORT
#   NEEDS          names that must answer when it starts, or it exits with 1
#   AWAITS         names for which it waits
#   WARMUP         seconds before it listens or exits
#   EXIT           if set, it exits with this code instead of listening
#   LISTEN         a name on whose address it listens
#   LINGER         seconds from the stop signal to its exit
# On SIGUSR1, it runs /dev/shm/order. That shows what the main process sees, and needs no runc.
# shellcheck disable=SC1091,SC2153
state=/dev/shm

# get HOST [PORT [FILE]] prints the answer, and fails without one.
get() {
  printf 'GET /%s HTTP/1.0\r\n\r\n' "${3:-page}" | nc -w 3 "$1" "${2:-80}" 2>/dev/null |
    tail -n 1 | grep .
}
addresses() {
  nslookup -type=a "$1." 2>/dev/null | sed -n '/^Name:/,$s/^Address: //p'
}
address_of() {
  ping -c 1 -W 1 "$1" 2>&1 | sed -n 's/^PING [^(]*(\([^)]*\)).*/\1/p'
}
pause() {
  sleep "$1" &
  wait $!
}
fail() {
  echo "$NAME $1" >&2
  exit 1
}

if [ "$1" = check ]; then
  [ ! -e $state/sick ] && get "${2:-${LISTEN:-127.0.0.1}}" "$PORT"
  exit
fi
trap 'pause "${LINGER:-0}"; exit 0' TERM
trap 'exit 7' HUP
trap '. $state/order >$state/partial 2>&1; mv $state/partial $state/answer' USR1

echo "$NAME has started"
for name in $NEEDS; do get "$name" || fail "cannot reach $name"; done
for name in $AWAITS; do
  until get "$name"; do pause 2; done
done
pause "${WARMUP:-0}"
[ -z "$EXIT" ] || exit "$EXIT"
echo "$NAME ${RELEASE:-1} $IMAGE" >$state/page
hostname >$state/hostname
httpd -h $state -p "${LISTEN:+$(address_of "$LISTEN"):}${PORT:-80}" || fail "cannot listen"
: >$state/ready
sleep 86400 &
while :; do wait; done
