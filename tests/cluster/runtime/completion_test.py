"""A container command returns when its effect is complete, so the next one can rely on it."""
import search_path  # noqa: F401
from containers import main
from lab import wait_until
from one_host import OneHostTest

# Each driver has its own subnet: the managers learn only later that a bridge's route is gone.
SUBNETS = {"overlay": "10.88.0", "bridge": "10.88.1"}
CREATE = "net={subnet}; shoal network create -d {driver} --attachable --subnet $net.0/24 net"
# The job holds everything that only one container can have.
JOB = "shoal run --rm --name job --network net --ip $net.9 -p 8088:80 -v data:/data"
REMOVE = "shoal volume rm data; shoal network rm net"


class Completion(OneHostTest):
    def setUp(self):
        self.addCleanup(self.script, "shoal rm -f job; shoal network rm net || true")

    def test_the_name_address_and_port_are_free_after_run(self):
        self.script(f"""{CREATE.format(driver="overlay", subnet=SUBNETS["overlay"])}
            for i in $(seq 10); do test "$({JOB} box echo $i)" = $i; done
            for i in $(seq 3); do echo | {JOB} -i box cat; done
            {REMOVE}""")

    def test_the_volume_and_network_are_free_after_each_way_to_end(self):
        ends = ("shoal stop -t 0 job", "shoal kill job", "shoal rm -f job",
                # The container may be gone before `wait` finds it by name, but not by id.
                "shoal kill -s USR1 job; shoal wait $id")
        command = "sh -c 'trap exit USR1; touch /data/up; sleep 1000 & wait'"
        for driver, subnet in SUBNETS.items():
            for end in ends:
                self.script(f"""{CREATE.format(driver=driver, subnet=subnet)}
                    id=$({JOB} -d box {command})
                    until test -e {self.directory}/volumes/data/*/up; do sleep 0.05; done
                    {end}; {REMOVE}; test -z "$(shoal ps -aq)" """)

    def test_the_image_is_free_after_run(self):
        self.script(f"""for i in 1 2 3; do
            shoal import -c "ENV N=$i" {self.files}/root.tar once
            shoal run --rm --network none once true; shoal rmi once
            done""")

    def test_a_stalled_log_reader_neither_delays_the_removal_nor_loses_output(self):
        lines = 300_000  # more than the buffers between the log and the reader hold
        container = self.shoal("run", "-d", "--rm", "--name", "job", "box", "sh", "-c",
                               f"seq {lines}; touch /tmp/done; sleep 1000").stdout.strip()
        reader = self.lab.start("h1", "shoal", "logs", "-f", "job")
        self.addCleanup(reader.communicate)
        self.addCleanup(reader.kill)
        self.assertEqual(reader.stdout.readline(), "1\n")
        wait_until(lambda: self.shoal("exec", "job", "ls", "/tmp/done"), "all is written")
        self.shoal("kill", "job")
        self.assertEqual(self.names(), [])
        self.assertEqual(len(reader.stdout.read().split()), lines - 1)
        wait_until(lambda: not (self.directory / container).exists(), "the log is removed")

    def test_restart_keeps_a_container_with_rm(self):
        self.script("""shoal run -d --rm --name job box sleep 1000
            for i in 1 2 3; do shoal restart -t 0 job; done""")
        self.assertTrue(self.inspect("job")["State"]["Running"])
        self.shoal("kill", "job")
        self.assertEqual(self.names(), [])

    def test_a_stop_outlives_the_daemon(self):
        gate = self.files / "gate"
        command = ("trap 'touch /gate/stopping' TERM; touch /gate/up;"
                   "until test -e /gate/open; do sleep 0.1; done; rm /gate/open")
        self.start("job", "--restart", "always", "-v", f"{gate}:/gate",
                   command=("sh", "-c", command))
        wait_until((gate / "up").exists, "the container handles the signal")
        stop = self.lab.start("h1", "shoal", "stop", "-t", "100", "job")
        wait_until((gate / "stopping").exists, "the container has the signal")
        self.lab("kill", "h1")
        stop.communicate()
        (gate / "open").touch()
        self.lab("start", "h1")
        wait_until(lambda: self.inspect("job")["State"]["Status"] == "exited",
                   "it is not restarted", 10)


if __name__ == "__main__":
    main()
