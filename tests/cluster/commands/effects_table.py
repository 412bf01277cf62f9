"""What each command has done by the time that it exits with 0. effects_test.py runs this table.

A story is a list of lines for bash, which runs them outside the hosts. A plain string only prepares
a later row. The functions of HELPERS are defined in each line.
"""
from typing import NamedTuple


class Row(NamedTuple):
    """`effect` must fail before `command`, and succeed immediately after it."""
    command: str
    effect: str
    early: str = ""  # Why the command returns before its effect, which then only has to follow.


HELPERS = r"""
on() { "$LAB" exec "$1" -- "${@:2}"; }
h1() { on h1 shoal "$@"; }
h2() { on h2 shoal "$@"; }
h3() { on h3 shoal "$@"; }
# These run a command, and judge its output or its exit code.
is() { local out; out=$("${@:2}") && echo "$out" && [[ $out == "$1" ]]; }
has() { local out; out=$("${@:2}") && echo "$out" && [[ $out =~ $1 ]]; }
lacks() { local out; out=$("${@:2}") && echo "$out" && ! [[ $out =~ $1 ]]; }
exits() { "${@:2}"; (($? == $1)); }
# The kernel's list of the PID namespaces in which the image's program runs with this argument.
copies() { ps -ww -eo pidns=,pid=,args= | awk -v p="$PROGRAM" -v a="$1" '$4 == p && $5 == a' |
  sort -usk1,1 | awk '{print $2}'; }
runs() { is "$1" eval "copies $2 | wc -l"; }
remember() { copies "$1" >remembered; }
replaced() { runs "$(wc -l <remembered)" "$1" && ! copies "$1" | grep -xFf remembered; }
task() { "$1" ps -q -f "label=com.docker.swarm.service.name=$2" | head -1; }
pings() { "$1" exec "$2" ping -c1 -W1 "$3"; }
serves() { is 'the page' on "$1" curl -sm1 "$2"; }
node() { h1 node inspect -f "$2" "$1"; }
"""
# The program of the image. It takes long enough to stop that an early return shows.
PROGRAM = """#!/bin/sh
trap '/bin/sleep 1; exit' TERM
/bin/httpd -h /www
/bin/sleep 9999 & wait
"""
SERVICE = "service create -q --update-monitor 100ms --rollback-monitor 100ms --restart-delay 100ms"
HEALTHY = ("--health-cmd 'wget -qO- 127.0.0.1' --health-start-period 1m "
           "--health-start-interval 100ms --health-interval 1h")
ON_H2 = "--constraint node.hostname==h2"
DETACH = "--detach asks for that."
STACK = "It is Docker's own client, which waits only with --detach=false."

# h1 is the manager, h2 is its worker, and h3 belongs to no cluster.
STORIES = {
    "containers": [
        Row("h2 create --name one -v /data box one", "h2 inspect one"),
        Row("h2 start one", "runs 1 one"),
        Row("h2 cp secret one:/copy", "is first h2 exec one cat /copy"),
        Row("h2 exec one touch /made", "h2 exec one test -e /made"),
        Row("h2 cp one:/made made", "test -e made"),
        Row("h2 commit one kept", "h2 run --rm --network none --entrypoint ls kept /made"),
        Row("h2 container update --pids-limit 77 one",
            "is 77 h2 exec one sh -c 'cd /sys/fs/cgroup; cat pids.max || cat pids/pids.max'"),
        Row("h2 pause one", "has true h2 inspect -f {{.State.Paused}} one"),
        Row("h2 unpause one", "h2 exec one true"),
        "remember one",
        Row("h2 restart one", "replaced one"),
        Row("h2 stop one", "runs 0 one && is exited h2 inspect -f {{.State.Status}} one"),
        "h2 start one",
        Row("h2 kill one", "runs 0 one && is exited h2 inspect -f {{.State.Status}} one"),
        "h2 start one",
        Row("h2 kill -s TERM one", "runs 0 one",
            early="It only sends the signal, which the program may survive."),
        Row("h2 rm -v one", "exits 3 h2 inspect one && is '' h2 volume ls -q"),
        Row("h2 run -d --name two -p 8081:80 box two", "runs 1 two"),
        Row("h2 rm -f two", "runs 0 two && h2 run -d --name two -p 8081:80 box again"),
        "h2 kill two",
        Row("h2 container prune -f", "exits 3 h2 inspect two"),
        Row("h2 run --rm --name three -v ./out:/out --entrypoint touch box /out/done",
            "test -e out/done && exits 3 h2 inspect three"),
        "h2 create --name four box && h2 network create unused",
        Row("h2 system prune -f", "exits 3 h2 inspect four && lacks unused h2 network ls"),
    ],
    "images": [
        Row("h2 import root.tar plain", "h2 run --rm --network none plain true"),
        Row("h2 tag plain $REGISTRY/plain", "h2 image inspect $REGISTRY/plain"),
        Row("h2 login -u $LOGIN --password-stdin $REGISTRY <password",
            "grep -q $REGISTRY config.json"),
        Row("h2 push $REGISTRY/plain",
            "has latest on h2 curl -su $LOGIN:$(<password) $REGISTRY/v2/plain/tags/list"),
        Row("h2 rmi $REGISTRY/plain", "exits 3 h2 image inspect $REGISTRY/plain"),
        Row("h2 pull $REGISTRY/plain",
            "h2 run --rm --network none --pull never $REGISTRY/plain true"),
        Row("h2 logout $REGISTRY", "exits 6 h2 pull $REGISTRY/plain"),
        Row("h2 save -o plain.tar plain", "has manifest.json tar tf plain.tar"),
        Row("h1 load -i plain.tar", "h1 run --rm --network none --pull never plain true"),
        "mkdir context && printf 'FROM plain\\nLABEL spare=1\\n' >context/Dockerfile",
        Row("h1 build -t built context", "h1 image inspect built"),
        Row("h1 image prune -af --filter label=spare", "exits 3 h1 image inspect built"),
        "h2 import -c 'LABEL spare=1' root.tar spare",
        Row("h1 image prune -af --cluster --filter label=spare", "exits 3 h2 image inspect spare"),
        Row("h2 volume create --label spare rows", "h2 volume inspect rows"),
        Row("h2 volume rm rows", "exits 3 h2 volume inspect rows"),
        "h2 volume create --label spare rows",
        Row("h2 volume prune -af --filter label=spare", "exits 3 h2 volume inspect rows"),
        Row("h1 bugreport -o report.tar.gz", "tar tf report.tar.gz"),
    ],
    "networks": [
        Row("h1 network create -d overlay --attachable --opt encrypted=false shop",
            "h2 run --rm --network shop --entrypoint true box"),
        "h2 run -d --name far --network shop box far",
        Row("h1 run -d --name near --network shop box near", "pings h2 far near"),
        Row("h1 rename near close", "pings h2 far close"),
        Row("h1 network disconnect shop close", "lacks eth h1 exec close ip -o link"),
        Row("h1 network connect --alias back shop close", "pings h2 far back"),
        "h2 exec far cat /sys/class/net/eth0/mtu >mtu",
        Row("h1 network update -o encrypted shop",
            "lacks $(<mtu) h2 exec far cat /sys/class/net/eth0/mtu && pings h2 far back"),
        Row("h1 network update --label-add team=a shop", "has team h2 network inspect shop"),
        "on h1 ip netns add space",
        Row("h1 attach shop --netns /run/netns/space --name space", "pings h2 far space"),
        Row("h1 detach shop space",
            "lacks eth on h1 ip -n space -o link && lacks space h1 endpoint ls shop"),
        Row("h2 network expose shop", "serves h2 close.shop.shoal"),
        Row("h2 network unexpose shop",
            "lacks shop.shoal on h2 cat /etc/hosts && lacks shoal_x on h2 ip -o link"),
        Row("h2 rm -f far", "lacks far h1 endpoint ls shop"),
        "h1 rm -f close",
        Row("h1 network rm shop", "lacks shop h2 network ls && lacks shop h1 network ls"),
        Row("h2 network create own", "has br- on h2 ip -o link"),
        Row("h2 network rm own", "lacks br- on h2 ip -o link"),
        "h1 network create --label spare idle",
        Row("h1 network prune -f --filter label=spare", "exits 3 h1 network inspect idle"),
    ],
    "services": [
        Row("h1 secret create key secret", "h1 secret inspect key"),
        Row("h1 config create page secret", "h1 config inspect page"),
        Row(f"h1 {SERVICE} {HEALTHY} {ON_H2} --name web --secret key --config page -p 8082:80 "
            "box web1", "serves h1 $H1:8082 && serves h2 $H2:8082 && runs 1 web1"),
        Row("h1 secret update -q key newer",
            "runs 1 web1 && is second h2 exec $(task h2 web) cat /run/secrets/key"),
        Row("h1 config update -q page newer",
            "runs 1 web1 && is second h2 exec $(task h2 web) cat /page"),
        Row("h1 service update -q --publish-add 8083:80 web",
            "serves h2 $H2:8083 && serves h1 $H1:8083"),
        Row("h1 service update -q --update-order start-first --args web2 web",
            "runs 0 web1 && runs 1 web2"),
        Row("h1 service rollback -q web", "runs 0 web2 && runs 1 web1"),
        Row("h1 service scale -q web=2", "runs 2 web1"),
        Row("h1 service scale -q web=1", "runs 1 web1"),
        Row("h1 service scale -q web=0", "runs 0 web1"),
        Row("h1 service scale -d web=1", "runs 1 web1", early=DETACH),
        "h1 service update -q web",
        Row("h1 service exec web touch /made", "h2 exec $(task h2 web) test -e /made"),
        Row("h1 service rm web", "runs 0 web1 && exits 3 h1 service inspect web"),
        Row("h1 secret rm key", "exits 3 h1 secret inspect key"),
        Row("h1 config rm page", "exits 3 h1 config inspect page"),
        Row("h1 service create -q --name job --mode replicated-job --entrypoint sh "
            "--mount type=bind,source=$PWD,target=/out box -c 'sleep 0.5; touch /out/job'",
            "test -e job"),
        "h1 service rm job",
    ],
    "placement": [
        Row("h1 node update --label-add disk=ssd h2", "is ssd node h2 {{.Spec.Labels.disk}}"),
        f"h1 {SERVICE} --name pair --replicas 2 box pair",
        Row("h1 node drain --wait h2", "runs 2 pair && is '' task h2 pair"),
        Row("h1 node activate h2", "is active node h2 {{.Spec.Availability}}"),
        Row("h1 service rebalance -q pair", "runs 2 pair && has . task h2 pair"),
        Row("h1 node drain h2", "runs 2 pair && is '' task h2 pair",
            early="Without --wait it only marks the node, so that several can drain together."),
        "h1 service rm pair",
        f"h1 {SERVICE} --name db --mount source=db,target=/data box db && h1 node activate h2",
        "h1 service exec db sh -c 'echo old >/data/row'",
        Row("h1 service move db h2", "runs 1 db && is old h2 exec $(task h2 db) cat /data/row"),
        "h1 service exec db sh -c 'echo new >/data/row'",
        Row("h1 service use-copy -q db h1",
            "runs 1 db && is old h1 exec $(task h1 db) cat /data/row"),
        Row("h1 service rm db", "runs 0 db && h1 volume rm db"),
        "h2 volume rm db",
    ],
    "projects": [
        Row("h1 deploy -f first.json", "runs 1 app1"),
        Row("h1 deploy -f second.json", "runs 0 app1 && runs 1 app2"),
        Row("h1 project rollback -p shop", "runs 0 app2 && runs 1 app1"),
        Row("h1 compose -f first.json stop", "runs 0 app1"),
        Row("h1 compose -f first.json start", "runs 1 app1"),
        "remember app1",
        Row("h1 compose -f first.json restart", "replaced app1"),
        Row("h1 deploy -f third.json --prune", "runs 0 app1 && runs 1 app3"),
        Row("h1 deploy -f pair.json", "runs 2 app3"),
        Row("h1 deploy -f third.json", "runs 1 app3"),
        Row("h1 stack rm shop", "runs 0 app3", early=STACK),
        Row("h1 stack deploy -c stack.json --resolve-image never blog", "runs 1 blog", early=STACK),
        Row("h1 service rm -d blog_app", "runs 0 blog", early=DETACH),
    ],
    "membership": [
        "h1 join-token -q worker >old-token",
        Row("h1 join-token --rotate worker",
            "lacks $(<old-token) h1 join-token worker && "
            "exits 6 h3 join --token $(<old-token) $H1"),
        Row("h3 join --token $(h1 join-token -q worker) $H1",
            "is ready node h3 {{.Status.State}} && has active h3 status"),
        Row("h1 node promote h3", "h3 node ls && has reachable node h3 {{.ManagerStatus}}"),
        Row("h1 update --autolock=true",
            "has 02 on h3 od -An -tx1 -j5 -N1 /var/lib/shoal/manager/data_key",
            early="Each other manager locks its own state, and one that is down on its return."),
        "h1 update --autolock=false",
        Row("h1 node demote h3", "exits 5 h3 node ls"),
        Row("h1 node update --role manager h3", "h3 node ls"),
        Row("h3 node update --role worker h3", "exits 5 h3 node ls"),
        "h1 ca >old-root",
        Row("h1 ca --rotate -q",
            "h1 ca >root 2>warning && ! cmp root old-root && ! test -s warning"),
        Row("h3 leave", "is down node h3 {{.Status.State}} && has inactive h3 status"),
        Row("h1 node rm h3", "exits 3 h1 node inspect h3"),
    ],
    "recovery": [
        Row("h3 init --advertise-addr $H3", "h3 network create -d overlay saved"),
        Row("h3 update --encrypt-by-default=false",
            "lacks encrypted h3 network inspect -f '{{json .Options}}' "
            "$(h3 network create -d overlay n$RANDOM)"),
        Row("h3 backup backup", "test -s backup"),
        Row("h3 update --autolock=true",
            "h3 unlock-key -q >key && $LAB kill h3 && $LAB start h3 && has locked h3 status"),
        Row("h3 unlock <key", "h3 network inspect saved && h3 network create -d overlay open"),
        Row("h3 unlock-key --rotate",
            "h3 unlock-key -q >new-key && ! cmp key new-key && $LAB kill h3 && $LAB start h3 && "
            "! h3 unlock <key"),
        "h3 unlock <new-key",
        Row("h3 update --autolock=false",
            "exits 5 h3 unlock-key && $LAB kill h3 && $LAB start h3 && lacks locked h3 status"),
        Row("h3 leave --force", "has inactive h3 status"),
        Row("h3 restore backup --advertise-addr $H3", "h3 network rm saved"),
        "h3 leave --force",
    ],
}

# These commands need a Swarm, a split cluster or SSH. The named test checks their effect.
ELSEWHERE = {
    "migrate run": "Migration.test_9_the_shop_moves_returns_and_moves_again_without_losing_a_row",
    "migrate step": "Migration.test_9_the_shop_moves_returns_and_moves_again_without_losing_a_row",
    "migrate finish":
        "Migration.test_9_the_shop_moves_returns_and_moves_again_without_losing_a_row",
    "migrate rollback": "Migration.test_8_rollback_undoes_a_run_that_was_killed",
    "raft forget": "TrialRestore.test_the_split_lasts_without_a_path_until_it_is_forgotten",
    # It returns early, because each manager yields only when it reaches the newer cluster.
    "raft yield":
        "KeepTheNewCluster.test_the_split_outlasts_restarts_until_the_former_managers_yield",
    "vpn": "Vpn.test_nothing_stays_behind",
}

# These commands change nothing that outlasts them. So does every `ls`, `ps`, `inspect` and `logs`.
READERS = {
    "completion", "doctor", "events", "flows", "images", "info", "migrate check", "port",
    "port-forward", "project history", "raft status", "stats", "status", "system df", "top", "ui",
    "version", "wait", "why",
}
READING_VERBS = {"inspect", "logs", "ls", "ps"}
