#!/bin/sh
# The program of every task. It appends "TASK WORD UPTIME" to the scenario's journal when it starts,
# is ready, is asked to stop, and exits. Its environment says how it behaves:
#   WARMUP  seconds until its health check passes
#   LINGER  seconds from SIGTERM to its exit
#   WORK    seconds after which it exits by itself, as a job does
#   FAIL    if not 0, it exits with this code before it is ready
# SIGUSR1 makes it exit with 3, and SIGUSR2 with 0.
note() {
  read -r uptime _ </proc/uptime
  echo "$TASK $1 $uptime" >>/scenario/journal
}
finish() {
  echo "exit $1"
  note exit
  exit "$1"
}
pause() {
  [ "$1" != 0 ] || return 0
  sleep "$1" &
  wait $!
}
trap 'note stop; pause "${LINGER:-0}"; finish 0' TERM
trap 'finish 3' USR1
trap 'finish 0' USR2

note start
echo "to stdout"
echo "to stderr" >&2
[ "${FAIL:-0}" = 0 ] || finish "$FAIL"
pause "${WARMUP:-0}"
note ready
: >/tmp/ready
pause "${WORK:-3600}"
finish 0
