"""Runs test JVMs, as many at a time as the processors can serve."""
import collections
import dataclasses
import glob
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
import xml.etree.ElementTree as xml

from .build import class_path, jdk
from .catalog import ROOT

CORES = len(os.sched_getaffinity(0))
TIMEOUTS = ("org.pgregent.dcs.testkit.WaitTimedOut", "java.util.concurrent.TimeoutException")
FREEZE_SECONDS = 2.0
RUNS_MAX = 3
JOB_MINUTES_MAX = 50  # Only against hangs: longer than any @Timeout, which reports where a test waits.

Case = collections.namedtuple("Case", "owner method title state only_waited message seconds")


class FreezeWatch(threading.Thread):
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

    def worst(self, since=0.0):
        return max((gap for end, gap in self.gaps if end >= since), default=0.0)


class SpareCpu:
    """Tells whether the processors have had time to spare. Processes with a low priority do not count as work."""

    SHARE = 0.25

    def __init__(self):
        self.samples = collections.deque()

    def forget(self):
        self.samples.clear()

    def is_available(self, seconds):
        with open("/proc/stat", encoding="ascii") as stat:
            user, nice, system, idle, *others = map(int, stat.readline().split()[1:9])
        now, spare, total = time.monotonic(), nice + idle, user + nice + system + idle + sum(others)
        self.samples.append((now, spare, total))
        if now - self.samples[0][0] < seconds:
            return False
        while now - self.samples[1][0] > seconds:
            self.samples.popleft()
        _, spare_before, total_before = self.samples[0]
        return spare - spare_before > self.SHARE * (total - total_before)


def cases_in(reports):
    for report in glob.glob(f"{reports}/*.xml"):
        for case in xml.parse(report).iter("testcase"):
            found = next((child for child in case if child.tag in ("failure", "error", "skipped")), None)
            state = "passed" if found is None else "skipped" if found.tag == "skipped" else "failed"
            message = "" if found is None else found.get("message") or (found.text or "").strip().partition("\n")[0]
            method = re.match(r"(\w+)\(", case.get("name"))
            # The check for two primaries and lost rows runs when a cluster is closed, even after a timeout.
            hidden = re.findall(r"Suppressed: [\w.]*Assertion\w*Error: \s*([^\n]*)", "" if found is None else found.text or "")
            only_waited = state == "failed" and found.get("type") in TIMEOUTS and not hidden
            seconds = float(case.get("time", "0").replace(",", ""))  # JUnit groups the thousands.
            yield Case(case.get("classname").split("$")[0], method.group(1) if method else "", case.get("name"), state, only_waited,
                       "\n".join([message[:2000]] + [f"and then: {line[:500]}" for line in hidden]), seconds)


class Job:
    """One JVM. It runs one integration test class, or unit test classes of one module."""

    def __init__(self, tests, module, properties, seconds):
        self.tests, self.module, self.properties, self.expected_seconds = tests, module, properties, seconds
        first = tests[0]
        self.is_unit = first.source.is_unit
        self.is_background = "simulator" in first.source.tags
        self.is_heavy = "heavy" in first.source.tags
        self.label = (first.label if len(tests) == 1 and not self.is_unit else
                      f"{module.path} {'simulator' if self.is_background else 'unit tests'}")
        if first.methods:
            self.label = f"{first.label}#{','.join(first.methods)}"
        self.output = os.path.join(ROOT, "target", "tests", re.sub(r"[ /#,]", "-", self.label)[:200] + ".txt")
        self.threads = self.runs = 0
        self.process = self.reports = self.began = self.seconds = self.cpu = None
        self.cases = []

    def _command(self, place, ttl):
        first = self.tests[0]
        java = jdk("java")
        if self.module.runs_as_postgres and not self.is_unit:
            java = os.path.join(ROOT, "pg-adapter/src/test/as-postgres/bin/java")
        # Only the simulator runs long enough for the optimizing compiler to pay off.
        command = [java, "-ea", "-Xmx768m", "-XX:+UseSerialGC", "-Xmn256m" if self.is_background else "-XX:TieredStopAtLevel=1"]
        if place.coverage:
            command.append(place.coverage.jvm_option(os.path.basename(self.reports)))
        properties = {**self.properties, "java.io.tmpdir": place.tmp, "pgregent.ttl": ttl}
        # With two cores, Java 17 would not use the common pool, and no test could notice that our code depends on it.
        properties["java.util.concurrent.ForkJoinPool.common.parallelism"] = max(2, CORES - 1)
        if self.threads > 1:
            parallel = {"enabled": "true", "config.strategy": "fixed", "config.fixed.parallelism": self.threads,
                        "config.fixed.max-pool-size": self.threads}
            if self.is_background:
                parallel["mode.default"] = "concurrent"
            properties.update({f"junit.jupiter.execution.parallel.{name}": value for name, value in parallel.items()})
        command += [f"-D{name}={value}" for name, value in properties.items()]
        command += ["-cp", class_path(self.module.path), "org.junit.platform.console.ConsoleLauncher", "execute", "--disable-banner",
                    "--disable-ansi-colors", "--details=none", f"--reports-dir={self.reports}"]
        command += [f"--select-class={test.source.name}" for test in self.tests]
        command += [f"--include-methodname=.*#{method}" for method in first.methods]
        return command + ([f"--include-tag={first.tag}"] if first.tag else [])

    def start(self, place, ttl, threads):
        self.runs += 1
        self.threads, self.began = threads, time.monotonic()
        self.reports = tempfile.mkdtemp(dir=place.reports)
        os.chmod(self.reports, 0o777)
        os.makedirs(os.path.dirname(self.output), exist_ok=True)
        supervisor = [sys.executable, os.path.join(os.path.dirname(__file__), "supervise.py")] + ["--background"] * self.is_background
        with open(self.output, "w", encoding="utf-8") as log:
            self.process = subprocess.Popen(supervisor + self._command(place, ttl), cwd=os.path.join(ROOT, self.module.path),
                                            env=dict(os.environ, TMPDIR=place.tmp), stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=subprocess.STDOUT, start_new_session=True)

    def has_finished(self):
        self.seconds = time.monotonic() - self.began
        overdue = self.seconds > JOB_MINUTES_MAX * 60 and not self.is_background
        if overdue:
            self.process.terminate()
        pid, status, used = os.wait4(self.process.pid, 0 if overdue else os.WNOHANG)
        if not pid:
            return False
        code = self.process.returncode = os.waitstatus_to_exitcode(status)
        self.cpu = used.ru_utime + used.ru_stime
        self.cases = list(cases_in(self.reports))
        if len(self.tests) == 1:
            # The methods of an inherited @Nested class are reported under the name of the superclass.
            self.cases = [case._replace(owner=self.tests[0].source.name) for case in self.cases]
        unexplained = code and not self.failures
        for test in self.tests:
            if unexplained or not any(case.owner == test.source.name for case in self.cases):
                why = (f"did not finish within {JOB_MINUTES_MAX} minutes" if overdue else
                       f"the JVM exited with code {code} but reported no failed test" if code else "no test was found")
                self.cases.append(Case(test.source.name, "", test.label, "failed", False, why, 0))
        return True

    @property
    def failures(self):
        return [case for case in self.cases if case.state == "failed"]

    def remarks(self):
        """Returns what the summary must mention: skipped tests, and the lines that tests print for this purpose."""
        with open(self.output, encoding="utf-8", errors="replace") as log:
            found = [f"{line.strip()} ({self.label})" for line in log if line.startswith(("NOT TESTED: ", "REPEATED: "))]
        return found + [f"SKIPPED: {case.owner.rsplit('.', 1)[-1]}#{case.title}: {case.message.split(': ', 1)[-1][:160]}"
                        for case in self.cases if case.state == "skipped"]

    def record(self, results):
        total = sum(case.seconds for case in self.cases) or 1
        for test in self.tests:
            own = [case for case in self.cases if case.owner == test.source.name]
            share = sum(case.seconds for case in own) / total if len(self.tests) > 1 else 1
            failed, skipped = ({case.method for case in own if case.state == state} for state in ("failed", "skipped"))
            results.record(test, failed | skipped & set(results.failing(test)), share * self.seconds, share * self.cpu, self.output)


def jobs_for(tests, tree, results, place):
    """Returns the jobs in the order of the tests. A test whose software cannot be installed gets none."""
    groups = collections.defaultdict(list)
    for test in tests:
        shared = test.source.is_unit and not test.methods
        groups[(test.source.module, "simulator" in test.source.tags) if shared else test].append(test)
    found = []
    for group in groups.values():
        properties = {} if group[0].source.is_unit else place.properties(group[0])
        if properties is not None:
            found.append(Job(group, tree.modules[group[0].source.module], properties, sum(map(results.seconds, group))))
    return found


def in_running_order(jobs):
    """The simulator uses what the heavy jobs leave idle. Of the others, the longest start first, so that none is left alone."""
    return sorted(jobs, key=lambda job: (not job.is_background, not job.is_heavy, not job.is_unit, -job.expected_seconds))


@dataclasses.dataclass
class Scheduler:
    """Runs at least `least` test methods at a time, and up to `most` while they leave the processors idle.

    Some tests mostly wait for leases to expire, and others start a dozen JVMs, so no fixed number suits both.
    """

    place: object
    freezes: FreezeWatch
    least: int
    most: int
    deadline: float = float("inf")

    def run(self, jobs, finished):
        """Calls `finished` for each job. Returns the jobs that would not have finished by the deadline."""
        waiting, running, late, cpu = collections.deque(jobs), [], [], SpareCpu()
        try:
            while waiting or running:
                for job in [job for job in running if job.has_finished()]:
                    running.remove(job)
                    if self._was_frozen(job):
                        waiting.appendleft(job)
                    else:
                        finished(job)
                if waiting and time.monotonic() + waiting[0].expected_seconds > self.deadline:
                    late.append(waiting.popleft())
                elif waiting and self._has_room(waiting[0], running, cpu):
                    job = waiting.popleft()
                    # A freeze of the machine must not let a lease expire.
                    ttl = min(30, max(15, int(6 * self.freezes.worst()) + 1))
                    job.start(self.place, ttl, self._threads(job, len(waiting) + len(running) + 1))
                    running.append(job)
                    cpu.forget()
                else:
                    time.sleep(0.2)
        finally:
            for job in running:
                job.process.terminate()
                job.process.wait()
        return late

    def _threads(self, job, jobs):
        if job.is_background:
            return CORES
        if self.most == 1 or not job.tests[0].source.is_concurrent or len(job.tests[0].methods) == 1:
            return 1
        return max(2, min(self.most // jobs, 2 * CORES))

    def _has_room(self, job, running, cpu):
        foreground = [other for other in running if not other.is_background]
        if job.is_background or not foreground:
            return True
        if job.is_heavy or any(other.is_heavy for other in foreground):
            return False
        threads = sum(other.threads for other in foreground)
        # A class with clusters runs for minutes, so a short lull is no reason to start one.
        return threads < self.least or threads < self.most and cpu.is_available(12 if job.tests[0].source.starts_agents else 2)

    def _was_frozen(self, job):
        """A job is run again if it failed only by timeouts while the machine was frozen. Any other failure is final."""
        frozen = self.freezes.worst(job.began)
        if not job.failures or not all(case.only_waited for case in job.failures) or frozen < FREEZE_SECONDS or job.runs == RUNS_MAX:
            return False
        self.place.notes.append(f"REPEATED: {job.label} timed out while the machine was frozen for {frozen:.1f} s")
        print(self.place.notes[-1], flush=True)
        return True
