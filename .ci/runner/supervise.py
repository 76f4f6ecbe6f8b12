"""Runs one test JVM: supervise.py [--background] COMMAND ...

This process adopts the servers that the JVM leaves behind. Their processor time then counts for the test, and SIGTERM can kill them.
"""
import ctypes
import glob
import os
import signal
import sys

PR_SET_CHILD_SUBREAPER = 36


def kill_descendants(*_):
    while True:
        for listing in glob.glob("/proc/self/task/*/children"):
            with open(listing, encoding="ascii") as children:
                for child in children.read().split():
                    os.kill(int(child), signal.SIGKILL)
        try:
            os.wait()
        except ChildProcessError:
            os._exit(128 + signal.SIGTERM)


def yield_processors():
    os.nice(19)
    try:
        # With autogroups, the kernel compares the priorities of sessions, not of their processes.
        with open("/proc/self/autogroup", "w", encoding="ascii") as group:
            group.write("19")
    except OSError as e:
        print(f"bin/test: only the priority of the processes was lowered, not that of their session: {e}", flush=True)


def main(command):
    if command[0] == "--background":
        yield_processors()
        command = command[1:]
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    signal.signal(signal.SIGTERM, kill_descendants)
    # Python ignores these signals, and its children would inherit that.
    jvm = os.posix_spawn(command[0], command, os.environ, setsigdef=(signal.SIGPIPE, signal.SIGXFSZ))
    while True:
        child, status = os.wait()
        if child == jvm:
            code = os.waitstatus_to_exitcode(status)
            sys.exit(code if code >= 0 else 128 - code)


if __name__ == "__main__":
    main(sys.argv[1:])
