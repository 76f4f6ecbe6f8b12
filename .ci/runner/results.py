"""Remembers the outcome of each test. The file is outside the checkout, so it survives a rebuild and serves copies too."""
import fcntl
import json
import os
import time

FINGERPRINTS_KEPT = 8


def default_file():
    return os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "pgregent", "test-results.json")


class Results:
    """Each entry has these fields.

    failing   the methods that failed when they last ran; "" stands for the whole class
    ran       the fingerprints of the inputs with which the whole class has run, latest last
    tree      the fingerprint of all files at the last of these runs
    time, seconds, cpu, output    when that run ended, what it took, and its output file
    """

    def __init__(self, tree, file=None):
        self.tree, self.file = tree, file or default_file()
        self.entries = self._read()

    def _read(self):
        try:
            with open(self.file, encoding="utf-8") as file:
                return json.load(file)
        except FileNotFoundError:
            return {}

    def of(self, test):
        return self.entries.get(test.key, {})

    def failing(self, test):
        return self.of(test).get("failing", [])

    def state(self, test):
        """Returns "failing", "passed", "stale" or "not run". A test without a result is stale if it differs from upstream."""
        if self.failing(test):
            return "failing"
        if "ran" in self.of(test):
            return "passed" if self.tree.fingerprint(test.source) in self.of(test)["ran"] else "stale"
        return "stale" if self.tree.differs_from_upstream(test.source) else "not run"

    def passed_on_this_tree(self, test):
        return not self.failing(test) and self.of(test).get("tree") == self.tree.fingerprint()

    def record(self, test, failing, seconds, cpu, output):
        os.makedirs(os.path.dirname(self.file), exist_ok=True)
        with open(self.file + ".lock", "w", encoding="ascii") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.entries = self._read()
            entry = self.entries.setdefault(test.key, {})
            if test.methods:
                others = set(entry.get("failing", [])) - set(test.methods)
                if entry.get("failing") and entry.get("ran") and entry["ran"][-1] != self.tree.fingerprint(test.source):
                    entry["ran"][-1] = "repaired since"
                # If the JVM has died, the selected methods have not passed, but nothing is known about the others.
                entry["failing"] = sorted(others | set(test.methods if "" in failing else failing))
            else:
                fingerprint = self.tree.fingerprint(test.source)
                # An earlier run with failures does not become valid because other code has passed since.
                earlier = entry.get("ran", [])[:-1] if entry.get("failing") else entry.get("ran", [])
                ran = [other for other in earlier if other != fingerprint] + [fingerprint]
                entry.update(failing=sorted(failing), ran=ran[-FINGERPRINTS_KEPT:], tree=self.tree.fingerprint(),
                             time=time.time(), seconds=round(seconds, 1), cpu=round(cpu, 1))
            if failing or not test.methods:
                entry["output"] = output
            with open(self.file + ".new", "w", encoding="utf-8") as file:
                json.dump(self.entries, file, indent=1, sort_keys=True)
            os.replace(self.file + ".new", self.file)

    def seconds(self, test):
        """The expected duration. Without a result, it is guessed from the number of methods."""
        each = 0.05 if test.source.is_unit else 30 if test.source.starts_agents else 5
        return self.of(test).get("seconds", test.source.size * each)

    def cpu(self, test):
        return self.of(test).get("cpu", self.seconds(test) / 2)
