"""Selects tests, builds, runs them and reports. bin/test --help describes the options."""
import argparse
import collections
import dataclasses
import fcntl
import os
import signal
import sys
import textwrap
import time

from .build import Build
from .catalog import ROOT, SUITES, Mistake, Tree
from .coverage import Coverage
from .jobs import CORES, FreezeWatch, Scheduler, in_running_order, jobs_for
from .results import Results
from .tools import check_scripts, install_tools
from .workplace import Workplace

LIMIT_MINUTES = {"gate": 10, "ci": 25, "all": 75, "release": 90}


def parse(arguments):
    parser = argparse.ArgumentParser(prog="bin/test", add_help=False, usage="see bin/test --help")
    parser.add_argument("--all", action="append_const", dest="suites", const="all", default=[])
    parser.add_argument("--suite", action="append", dest="suites", choices=SUITES)
    parser.add_argument("--tag", action="append", dest="tags", default=[])
    for flag in ("--changed", "--failed", "--status", "--list", "--lint", "--coverage", "--no-build", "--only-build", "--yes"):
        parser.add_argument(flag, action="store_true")
    parser.add_argument("--minutes", type=float)
    parser.add_argument("--jobs", type=int)
    parser.add_argument("--release", type=os.path.abspath)
    parser.add_argument("names", nargs="*")
    wanted = parser.parse_intermixed_args(arguments)
    if wanted.release and not os.path.isfile(wanted.release):
        parser.error(f"{wanted.release} does not exist; bin/release --no-image creates the archive")
    if wanted.release and wanted.coverage:
        parser.error("--coverage measures this checkout, so it excludes --release")
    if any(number is not None and number <= 0 for number in (wanted.minutes, wanted.jobs)):
        parser.error("--minutes and --jobs need a positive number")
    wanted.is_filtered = bool(wanted.changed or wanted.failed or wanted.minutes or wanted.tags)
    return wanted


def select(wanted, tree, results):
    suites = wanted.suites or ([] if wanted.names else ["all", "release"] if wanted.failed else
                               ["all"] if wanted.is_filtered or wanted.status else ["gate"])
    tiers = {tier for suite in suites for tier in SUITES[suite]}
    tests = [test for test in tree.tests if test.tier in tiers]
    tests += [test for name in wanted.names for test in tree.named(name) if test not in tests]
    for tag in wanted.tags:
        if not any(tag in test.source.tags for test in tree.tests):
            raise Mistake(f"no test has the tag '{tag}'. The areas are {', '.join(sorted(tree.areas))}")
    if wanted.tags:
        tests = [test for test in tests if test.source.tags & set(wanted.tags)]
    if wanted.changed:
        tests = [test for test in tests if results.state(test) in ("stale", "failing")]
    elif wanted.failed:
        tests = [dataclasses.replace(test, methods=() if "" in results.failing(test) else tuple(results.failing(test)))
                 for test in tests if results.failing(test)]
    if wanted.minutes:
        tests = sorted((test for test in tests if not results.passed_on_this_tree(test)),
                       key=lambda test: results.of(test).get("time", 0))
    return tests


def in_slice_order(jobs, results, minutes):
    """Takes the jobs that have waited longest until they fill the time. The others follow in case these are faster than expected."""
    left, first, rest = minutes * 60 * CORES, [], []
    for job in jobs:
        cost = job.expected_seconds * CORES if job.is_heavy else sum(map(results.cpu, job.tests))
        if cost <= left and job.expected_seconds <= minutes * 60:
            left -= cost
            first.append(job)
        else:
            rest.append(job)
    return in_running_order(first) + rest


def print_status(tests, tree, results):
    failing = [test for test in tree.tests if results.failing(test)]
    states = collections.defaultdict(list)
    for test in tests:
        states[results.state(test)].append(test)
    print(f"{len(failing)} failing, {len(states['stale'])} stale, {len(states['passed'])} passed, "
          f"{len(states['not run'])} unchanged but never run on this machine")
    if failing:
        print("\nFailing; bin/test --failed repeats them:")
    for test in failing:
        for method in results.failing(test):
            print(f"  {test.label}{'#' * bool(method)}{method}")
        print(f"      output: {results.of(test)['output']}")
    if states["stale"]:
        minutes = max(sum(map(results.cpu, states["stale"])) / CORES, *map(results.seconds, states["stale"])) / 60
        print(f"\nStale; bin/test --changed runs them in about {max(1, round(minutes))} min:")
        for module, count in collections.Counter(test.source.module for test in states["stale"] if test.source.is_unit).items():
            print(f"  {count} unit test class{'es' * (count > 1)} of {module}")
        for test in states["stale"]:
            if not test.source.is_unit:
                print(f"  {test.label}")
    return 1 if failing else 0


def lock_checkout():
    os.makedirs(os.path.join(ROOT, "target"), exist_ok=True)
    lock = os.open(os.path.join(ROOT, "target", "test.lock"), os.O_CREAT | os.O_WRONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError as busy:
        raise Mistake("another bin/test is running in this checkout, and a build would disturb it. Wait for it, or use a copy; "
                      "all copies share their results") from busy


def run(wanted, tests, tree, results):
    began, freezes = time.monotonic(), FreezeWatch()
    lock_checkout()
    # The results must describe the files as they were built, even if they are edited during the run.
    for test in tests:
        tree.fingerprint(test.source)
    tree.fingerprint()
    if not wanted.no_build:
        Build(tree).update(wanted.lint, shortcut=not wanted.suites and bool(wanted.names or wanted.failed))
    place, done = Workplace(Coverage() if wanted.coverage else None), []
    try:
        if any(test.source.starts_agents for test in tests):
            place.install_program(wanted.release)
        jobs = jobs_for(tests, tree, results, place)
        jobs = in_slice_order(jobs, results, wanted.minutes) if wanted.minutes else in_running_order(jobs)
        ready = time.monotonic()
        print(f"Ready after {ready - began:.0f} s; running {len(jobs)} JVM{'s' * (len(jobs) != 1)}", flush=True)

        def finished(job):
            done.append(job)
            # A release archive or an earlier build is not the code of this checkout.
            if not wanted.release and not wanted.no_build:
                job.record(results)
            report(job, f"{len(done)}/{len(jobs)}")

        scheduler = Scheduler(place, freezes, wanted.jobs or CORES * 3 // 2, wanted.jobs or 4 * CORES)
        if wanted.minutes:
            scheduler.deadline = ready + wanted.minutes * 60
        late = scheduler.run(jobs, finished)
    finally:
        place.remove()
        if place.coverage:
            place.notes.append(place.coverage.report(tree))
    if late:
        place.notes.append(f"{len(late)} JVMs did not fit into {wanted.minutes:g} min; the next run begins with them")
    return summarize(wanted, done, place.notes, (time.monotonic() - began) / 60)


def report(job, progress):
    print(f"{progress:>7} {'FAILED' if job.failures else 'ok    '} {job.seconds:6.0f} s  {job.label} "
          f"({len(job.cases)} test{'s' * (len(job.cases) != 1)}, {job.cpu:.0f} s of processor time)")
    for case in job.failures:
        print(textwrap.indent(f"{case.owner.rsplit('.', 1)[-1]}#{case.title}: {case.message}", "    "))
    if job.failures:
        print(f"    full output: {os.path.relpath(job.output, ROOT)}")
    sys.stdout.flush()


def summarize(wanted, jobs, notes, minutes):
    if len(jobs) > 10:
        print("\nMost processor time, in seconds:")
        for job in sorted(jobs, key=lambda job: -job.cpu)[:10]:
            print(f"{job.cpu:7.0f}  {job.label}")
    remarks = collections.Counter(notes + [remark for job in jobs for remark in job.remarks()])
    if remarks:
        print()
    for remark, count in sorted(remarks.items()):
        print(remark + f", {count} times" * (count > 1))
    if any(job.failures for job in jobs):
        print(f"\nFailed: {', '.join(job.label for job in jobs if job.failures)}. bin/test --failed repeats the failed methods.")
    print(f"\nThe run took {minutes:.1f} min; its tests used {sum(job.cpu for job in jobs) / 60:.1f} min of processor time.")
    suites = wanted.suites or ["gate"]
    if len(suites) == 1 and not wanted.names and not wanted.is_filtered and minutes > LIMIT_MINUTES[suites[0]]:
        print(f"That is over this suite's limit of {LIMIT_MINUTES[suites[0]]} min. Share a cluster, or move a test to a cheaper level.")
    states = collections.Counter(case.state for job in jobs for case in job.cases)
    print(f"\n{states['passed']} passed, {states['failed']} failed, {states['skipped']} skipped")
    return 1 if states["failed"] or not states and not wanted.minutes else 0


def main():
    wanted = parse(sys.argv[1:])
    tree = Tree()
    if wanted.lint and not (wanted.list or wanted.status):
        check_scripts(ask=not wanted.yes)
    if wanted.only_build:
        lock_checkout()
        Build(tree).update(wanted.lint, shortcut=False)
        return 0
    results = Results(tree)
    tests = select(wanted, tree, results)
    if wanted.status or wanted.list:
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    if wanted.status:
        return print_status(tests, tree, results)
    if wanted.list:
        for test in tests:
            print(f"{test.tier:8} {results.state(test):8} {test.source.module:24} {test.label}")
        return 0
    if not tests:
        print("No test needs to run; bin/test --status shows the results")
        return 0
    install_tools(tests, tree, ask=not wanted.yes)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    return run(wanted, tests, tree, results)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Mistake as mistake:
        sys.exit(f"bin/test: {mistake}")
    except KeyboardInterrupt:
        print("\nbin/test: interrupted; the results of the finished classes are kept", file=sys.stderr)
        sys.exit(130)
