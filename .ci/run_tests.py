#!/usr/bin/env python3
"""Builds the project and runs its tests. See bin/test --help for usage.

First Maven runs everything that needs no server: unit tests, the simulator and the static checks. Then the integration tests
(classes *IT) run, each class in its own process, several at a time.

A machine may be frozen for seconds, for example a virtual machine that is moved, or one whose disk stalls. If a class
failed only by a timeout (WaitTimedOut, or JUnit's own time limit) and the machine was frozen while it ran, it is run again, at most
twice, and listed at the end. Every other failure counts at once, such as two primaries or a lost row.
"""
import argparse
import collections
import concurrent.futures
import copy
import functools
import glob
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import xml.etree.ElementTree as xml

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

# The slowest classes start first, so that none of them runs alone at the end. The others follow by name.
SLOWEST = ["JdbcIT", "LogicalSlotsIT", "TwoSitesIT",
           "EtcdClusterIT", "PatroniCompatibilityIT", "LifecycleIT", "GuardIT", "ZooKeeperContractIT", "PgPostgresIT", "ConsulContractIT",
           "KubernetesContractIT"]

# These modules' tests start PostgreSQL, which refuses to run as root. Under root, their JVM runs as the user postgres.
AS_POSTGRES = ("pg-adapter", "examples/custom-dcs", "examples/embedding")

# These classes build the whole project from scratch. The kernel gives each agent as much CPU time as a whole build, so next to the
# cluster tests they would exceed CLASS_MINUTES_MAX. They run after those, concurrently with each other.
BUILDS = ("BareMachineIT", "ExamplesOutsideTheTreeIT", "ReleaseInContainersIT", "SpringBootExampleIT")

WAITS = ("org.pgregent.dcs.testkit.WaitTimedOut", "java.util.concurrent.TimeoutException")
STOOD_STILL_SECONDS = 2.0
RUNS_MAX = 3
CLASS_MINUTES_MAX = 50  # Only against hangs: longer than any @Timeout, which reports where a test waits.
GATE_MINUTES = 20
SUITES = ["gate", "long", "bad-days", "versions", "containers", "kubernetes"]
# These tests start clusters on each version of PostgreSQL by themselves.
ON_EVERY_VERSION = {"PostgresVersionsIT", "LogicalSlotsIT", "TwoSitesIT"}

# Debian 12 ships PostgreSQL 15. The default suite also tests the newest version; --all tests the other versions too.
NEWEST_POSTGRES = [18]
OTHER_POSTGRES = [13, 14, 16, 17]
IN_MEMORY_BYTES = 4 << 30


class StallWatch(threading.Thread):
    """Detects freezes of the machine: this thread sleeps in a loop and records each late wake-up."""

    def __init__(self):
        super().__init__(daemon=True)
        self.gaps = []
        self.start()

    def run(self):
        last = time.monotonic()
        while True:
            time.sleep(0.05)
            now = time.monotonic()
            if now - last > 0.2:
                self.gaps.append((now, now - last))
            last = now

    def worst(self, since):
        return max((gap for end, gap in self.gaps if end >= since), default=0.0)


class IdleCpu:
    """Tells whether the processors have had time to spare. Processes with a low priority do not count as work."""

    SECONDS = 6
    SHARE = 0.2

    def __init__(self):
        self.samples = collections.deque()

    def forget(self):
        self.samples.clear()

    def is_available(self):
        with open("/proc/stat", encoding="ascii") as stat:
            user, nice, system, idle, *others = map(int, stat.readline().split()[1:9])
        now, spare, total = time.monotonic(), nice + idle, user + nice + system + idle + sum(others)
        self.samples.append((now, spare, total))
        if now - self.samples[0][0] < self.SECONDS:
            return False
        _, spare_before, total_before = self.samples.popleft()
        return spare - spare_before > self.SHARE * (total - total_before)


class TestClass:
    version = postgres = None  # PostgreSQL major version and bin directory; None for the installed version

    def __init__(self, file):
        self.module, path = file.split("/src/test/java/")
        self.name = path[:-5].replace("/", ".")
        self.simple = self.name.rsplit(".", 1)[1]
        with open(os.path.join(ROOT, file), encoding="utf-8") as text:
            source = text.read()
        self.is_abstract = re.search(r"^(public )?abstract class", source, re.M) is not None
        self.is_long = '@Tag("long")' in source or self.simple.endswith("BadDaysIT")
        # With a Kubernetes node, a class would exceed CLASS_MINUTES_MAX if others ran concurrently.
        # A class that saturates the CPUs would make the others fail.
        # The kernel schedules all containers as one group, but each other agent as its own. Next to other classes,
        # SetupInContainersIT would get too little CPU time for the timers of regent init.
        # ConnectingAndMonitoringIT uses the HAProxy example, whose health checks allow one second for a TLS handshake.
        self.runs_alone = ("KubernetesNode.start()" in source or "UnderLoad" in self.simple
                           or self.simple in ("SetupInContainersIT", "ConnectingAndMonitoringIT"))
        self.needs_kubernetes = "Kubernetes" in self.simple

    @property
    def suite(self):
        """Each class belongs to exactly one of SUITES, so that running them one by one equals --all."""
        if self.postgres:
            # GuardIT takes minutes and hardly depends on the version, so the default suite runs it only once.
            repeated = self.version in NEWEST_POSTGRES and not self.is_long and not self.simple.startswith("GuardIT")
            return "gate" if repeated else "versions"
        if not self.is_long:
            return "gate"
        if self.simple.endswith("BadDaysIT"):
            return "bad-days"
        if self.needs_kubernetes:
            return "kubernetes"
        if "InContainers" in self.simple or self.simple == "BareMachineIT":
            return "containers"
        return "versions" if self.simple in ON_EVERY_VERSION else "long"


def integration_tests():
    files = glob.glob("**/src/test/java/**/*IT.java", root_dir=ROOT, recursive=True)
    return [test for test in map(TestClass, files) if not test.is_abstract]


def slowest_first(test):
    name = test.name.rsplit(".", 1)[1]
    return SLOWEST.index(name) if name in SLOWEST else len(SLOWEST), test.name


def on_other_versions(tests, versions, notes):
    """Repeats the pg-adapter tests on each of these versions of PostgreSQL. Missing versions are listed at the end."""
    found = []
    for version in versions:
        asked = subprocess.run(["bin/dev/install-test-tools", "--postgres", str(version)], cwd=ROOT, stdout=subprocess.PIPE, text=True,
                               check=False)
        if asked.returncode:
            notes.append(f"NOT TESTED: PostgreSQL {version} is not installed")
            continue
        for test in tests:
            if test.module == "pg-adapter":
                again = copy.copy(test)
                again.version, again.postgres = version, asked.stdout.strip()
                again.simple = f"{test.simple}-on-{version}"
                found.append(again)
    return found


def with_kubernetes(tests, notes):
    """Installs kube-apiserver. If that fails, the Kubernetes tests are skipped and listed at the end."""
    needing = [test.simple for test in tests if test.needs_kubernetes]
    if not needing or subprocess.run(["bin/dev/install-test-tools", "--kubernetes"], cwd=ROOT, stdout=subprocess.DEVNULL,
                                     check=False).returncode == 0:
        return tests
    notes.append(f"NOT TESTED: {', '.join(needing)}: install micromamba, or set KUBEBUILDER_ASSETS to a directory with "
                 "kube-apiserver and etcd")
    return [test for test in tests if not test.needs_kubernetes]


def in_suites(suites, notes):
    tests = integration_tests()
    versions = NEWEST_POSTGRES + OTHER_POSTGRES if "versions" in suites else NEWEST_POSTGRES if "gate" in suites else []
    return [test for test in tests + on_other_versions(tests, versions, notes) if test.suite in suites]


def named(names):
    tests = integration_tests()
    unknown = [name for name in names if name not in {test.simple for test in tests}]
    if unknown:
        known = " ".join(sorted(test.simple for test in tests))
        sys.exit(f"bin/test: unknown integration test {unknown[0]}. Available tests: {known}\n"
                 "To run a unit test, use Maven: mvn -pl ha-core -am test -Dtest=NAME -Dsurefire.failIfNoSpecifiedTests=false")
    return [test for test in tests if test.simple in names]


def build(only_build):
    command = ["mvn", "-B", "-ntp", "-T", "2", "-Pdeb"]
    # Unit tests and static checks belong to the suite "gate".
    command += ["package", "-DskipTests"] if only_build else ["verify"]
    return subprocess.run(command, cwd=ROOT, check=False).returncode


class Workplace:
    """The temporary directories of this run. They are in /dev/shm if it has enough space, because fsync is fast there."""

    def __init__(self):
        memory = "/dev/shm"
        roomy = os.path.isdir(memory) and shutil.disk_usage(memory).free >= IN_MEMORY_BYTES
        self.folder = tempfile.mkdtemp(prefix="pgregent-", dir=memory if roomy else None)
        os.chmod(self.folder, 0o755)
        self.tmp = self.make("tmp", 0o1777)
        self.reports = self.make("reports", 0o1777)
        self.program = self.make("program", 0o755)

    def make(self, name, mode):
        path = os.path.join(self.folder, name)
        os.mkdir(path)
        os.chmod(path, mode)
        return path

    def install_program(self, archive):
        """Installs the program like the Debian package, with the class data archives, which halve the startup time."""
        os.makedirs(os.path.join(self.program, "bin"))
        for source, target in (("launcher/target/pgregent.jar", "pgregent.jar"), ("bin/regent", "bin/regent"),
                               ("bin/regentctl", "bin/regentctl")):
            shutil.copy(os.path.join(ROOT, source), os.path.join(self.program, target))
            os.chmod(os.path.join(self.program, target), 0o755)
        if archive:
            subprocess.run(["tar", "-xf", archive, "--strip-components=1", "-C", self.program], check=True)
        for command in (["bin/regent", "--version"], ["bin/regentctl", "internal-warm-up"]):
            subprocess.run(command, cwd=self.program, check=True, stdout=subprocess.DEVNULL)
        for _, _, files in os.walk(self.program):
            for file in files:
                if file.endswith(".jsa"):
                    os.chmod(os.path.join(self.program, file), 0o644)

    def remove(self):
        """Kills the processes that use the directories, then deletes them. Servers may outlive Ctrl-C or a killed test."""
        for process in glob.glob("/proc/[0-9]*"):
            try:
                with open(f"{process}/cmdline", encoding="utf-8", errors="replace") as words:
                    if self.folder in words.read():
                        os.kill(int(process.rsplit("/", 1)[1]), signal.SIGKILL)
            except (FileNotFoundError, ProcessLookupError, PermissionError):
                continue  # The process has exited, or belongs to another user.
        shutil.rmtree(self.folder, ignore_errors=True)


class Outcome:
    def __init__(self, test, seconds, busy=0.0, tests=0, skipped=0, failures=(), code=0):
        self.test, self.seconds, self.busy, self.tests, self.skipped = test, seconds, busy, tests, skipped
        self.failures, self.code = list(failures), code
        if not self.failures and code:
            self.failures = [("", f"the test JVM exited with code {code} but reported no failed test")]

    @property
    def only_waited(self):
        return bool(self.failures) and all(kind in WAITS for kind, _ in self.failures)


def run_class(test, place, ttl):
    """Runs one class in its own process, in the module's directory, and writes its output to a file."""
    module = os.path.join(ROOT, test.module)
    with open(os.path.join(module, "target", "test-classpath.txt"), encoding="utf-8") as listed:
        class_path = ":".join([f"{module}/target/test-classes", f"{module}/target/classes", listed.read().strip()])
    java = os.path.join(os.environ["JAVA_HOME"], "bin", "java")
    if test.module in AS_POSTGRES:
        java = os.path.join(ROOT, "pg-adapter/src/test/as-postgres/bin/java")
    reports = tempfile.mkdtemp(dir=place.reports)
    os.chmod(reports, 0o777)
    command = [java, "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", f"-Djava.io.tmpdir={place.tmp}",
               f"-Dpgregent.jar={place.program}/pgregent.jar",
               f"-Dpgregent.plugin={ROOT}/examples/custom-dcs/target/plugin/postgres-table",
               # Some of the long tests expect that the leader does not change.
               f"-Dpgregent.ttl={max(ttl, 15) if test.is_long else ttl}",
               "-cp", class_path, "org.junit.platform.console.ConsoleLauncher", "execute", "--disable-banner",
               "--disable-ansi-colors", "--details=none", f"--select-class={test.name}", f"--reports-dir={reports}"]
    if test.postgres:
        command.insert(1, f"-Dpgregent.postgres={test.postgres}")
    environment = dict(os.environ, TMPDIR=place.tmp)
    output = os.path.join(ROOT, "target", "it", f"{test.simple}.txt")
    began = time.monotonic()
    with open(output, "w", encoding="utf-8") as log:
        process = subprocess.Popen(command, cwd=module, env=environment, stdin=subprocess.DEVNULL, stdout=log,
                                   stderr=subprocess.STDOUT, start_new_session=True)
        killer = threading.Timer(CLASS_MINUTES_MAX * 60, os.killpg, (process.pid, signal.SIGKILL))
        killer.start()
        # The resource usage includes the child processes that the test JVM has waited for.
        _, status, used = os.wait4(process.pid, 0)
        killer.cancel()
        code = process.returncode = os.waitstatus_to_exitcode(status)
    seconds = time.monotonic() - began
    busy = used.ru_utime + used.ru_stime
    if code == -signal.SIGKILL and seconds >= CLASS_MINUTES_MAX * 60:
        return Outcome(test, seconds, busy, failures=[("", f"did not finish within {CLASS_MINUTES_MAX} minutes")])
    tests = skipped = 0
    failures = []
    for report in glob.glob(f"{reports}/*.xml"):
        suite = xml.parse(report).getroot()
        tests += int(suite.get("tests", 0))
        skipped += int(suite.get("skipped", 0))
        for case in suite.iter("testcase"):
            for kind in ("failure", "error"):
                failures += [(found.get("type", ""), f"{case.get('name')}: {found.get('message', '')[:2000]}")
                             for found in case.findall(kind)]
    if tests == 0 and not code:
        failures.append(("", "the class contains no tests"))
    return Outcome(test, seconds, busy, tests, skipped, failures, code)


def run_patiently(test, place, ttl, stalls, repeated):
    for run in range(1, RUNS_MAX + 1):
        began = time.monotonic()
        outcome = run_class(test, place, ttl)
        still = stalls.worst(began)
        if not outcome.only_waited or still < STOOD_STILL_SECONDS or run == RUNS_MAX:
            break
        repeated.append(f"{test.simple}: the machine was frozen for {still:.1f} s, and the test timed out: "
                        f"{outcome.failures[0][1].splitlines()[0][:200]}")
        print(f"retry  {test.simple}: the test timed out while the machine was frozen for {still:.1f} s", flush=True)
    word = "FAILED" if outcome.failures else "ok    "
    print(f"{word} {outcome.seconds:6.1f} s  {test.simple} ({outcome.tests} tests, {outcome.busy:.0f} s of processor time)", flush=True)
    for _, message in outcome.failures:
        print("       " + message.replace("\n", "\n       "), flush=True)
    if outcome.failures:
        print(f"       full output: target/it/{test.simple}.txt", flush=True)
    return outcome


def run_concurrently(tests, least, most, run):
    """Runs at least `least` classes at a time, and up to `most` while they leave the processors idle.

    Some classes mostly wait for leases to expire, and others start a dozen JVMs. No fixed number suits both.
    """
    cpu, futures = IdleCpu(), []
    pool = concurrent.futures.ThreadPoolExecutor(most)
    for test in tests:
        while (running := sum(not future.done() for future in futures)) >= least and not (cpu.is_available() and running < most):
            time.sleep(0.2)
        futures.append(pool.submit(run, test))
        cpu.forget()
    return [future.result() for future in futures]


def surefire(since):
    """Yields the duration, name and counts (tests, failures, errors, skipped) of each test class that Maven ran."""
    for report in glob.glob("**/target/surefire-reports/TEST-*.xml", root_dir=ROOT, recursive=True):
        if os.path.getmtime(os.path.join(ROOT, report)) >= since:
            suite = xml.parse(os.path.join(ROOT, report)).getroot()
            count = [int(suite.get(word, 0)) for word in ("tests", "failures", "errors", "skipped")]
            yield float(suite.get("time", 0)), suite.get("name").rsplit(".", 1)[-1], count


def main():
    parser = argparse.ArgumentParser(prog="bin/test", add_help=False)
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--suite", action="append", choices=SUITES)
    parser.add_argument("--jobs", type=int)
    parser.add_argument("--no-build", action="store_true")
    parser.add_argument("--release")
    parser.add_argument("names", nargs="*")
    wanted = parser.parse_args()
    if wanted.release and not os.path.isfile(wanted.release):
        parser.error(f"{os.path.abspath(wanted.release)} does not exist; bin/release --no-image creates the archive")
    began, since = time.monotonic(), time.time()
    stalls = StallWatch()
    suites = SUITES if wanted.all else wanted.suite or ([] if wanted.names else ["gate"])
    tests = named(wanted.names)
    # The long tests run more agents. With two of them per core, regentctl can time out before it has connected.
    cores = os.cpu_count() or 2
    least = wanted.jobs or (2 * cores if suites == ["gate"] else cores)
    # Every long class has idle phases. If each of those let another class start, they would starve each other later.
    most = wanted.jobs or (3 * cores if suites == ["gate"] else cores * 3 // 2)
    if not wanted.no_build:
        code = build("gate" not in suites)
        if code and "gate" not in suites:
            sys.exit(code)
    else:
        code = 0
    built = time.monotonic()
    rows = list(surefire(since))
    total = sum(count[0] for _, _, count in rows)
    failed = sum(count[1] + count[2] for _, _, count in rows)
    skipped = sum(count[3] for _, _, count in rows)
    repeated, notes = [], []
    if code:
        print("\nbin/test: the build failed, see above; no integration test was run", flush=True)
        failed = max(failed, 1)
    else:
        tests += [test for test in in_suites(suites, notes) if test.simple not in wanted.names]
        tests = with_kubernetes(tests, notes)
        tests.sort(key=slowest_first)
        shutil.rmtree(os.path.join(ROOT, "target", "it"), ignore_errors=True)
        os.makedirs(os.path.join(ROOT, "target", "it"))
        # The test clusters use a ttl of six times the longest freeze of the machine so far, between 8 and 30 s.
        ttl = min(30, max(8, int(6 * stalls.worst(began)) + 1))
        print(f"\n{len(tests)} integration tests, {least} to {most} at a time; ttl {ttl} s", flush=True)
        place = Workplace()
        run = functools.partial(run_patiently, place=place, ttl=ttl, stalls=stalls, repeated=repeated)
        try:
            place.install_program(wanted.release)
            builds = [test for test in tests if test.simple in BUILDS]
            alone = [test for test in tests if test.runs_alone]
            outcomes = run_concurrently([test for test in tests if test not in builds + alone], least, most, run)
            outcomes += run_concurrently(builds, least, most, run)
            outcomes += map(run, alone)
        except KeyboardInterrupt:
            place.remove()
            os._exit(130)  # sys.exit would wait for the running test classes.
        finally:
            place.remove()
        for outcome in outcomes:
            total += max(outcome.tests, len(outcome.failures))
            failed += len(outcome.failures)
            skipped += outcome.skipped
            rows.append((outcome.seconds, outcome.test.simple, None))
    rows.sort(key=lambda row: -row[0])
    print("\nThe slowest classes, in seconds:")
    for seconds, name, _ in rows[:20]:
        print(f"{seconds:7.1f}  {name}")
    if repeated:
        print("\nRetried because the machine was frozen:\n  " + "\n  ".join(repeated))
    for output in glob.glob("target/it/*.txt", root_dir=ROOT):
        with open(os.path.join(ROOT, output), encoding="utf-8", errors="replace") as log:
            notes += [line.strip() for line in log if line.startswith("NOT TESTED: ")]
    if notes:
        print("\n" + "\n".join(sorted(set(notes))))
    minutes = (time.monotonic() - began) / 60
    print(f"\nbuilt in {(built - began) / 60:.1f} min, total time {minutes:.1f} min")
    if minutes > GATE_MINUTES and suites == ["gate"]:
        print(f"bin/test: the run took over {GATE_MINUTES} minutes. Speed up the slowest classes, or mark one @Tag(\"long\")")
    # Starts a new line, because Maven may have left an escape sequence without a line end.
    print(f"\n{total - failed - skipped} passed, {failed} failed, {skipped} skipped")
    sys.exit(1 if failed or total == 0 else 0)


if __name__ == "__main__":
    main()
