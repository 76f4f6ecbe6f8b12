"""Finds the test classes, reads their JUnit tags, and computes what each depends on. Needs no build."""
import collections
import dataclasses
import fnmatch
import functools
import hashlib
import os
import posixpath
import re
import subprocess
import xml.etree.ElementTree as xml

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
TEST_SOURCES = "/src/test/java/"

# Each suite contains the tests of these tiers.
SUITES = {"gate": {"gate"}, "ci": {"gate", "ci"}, "all": {"gate", "ci", "all"}, "release": {"release"}}
TIER_TAGS = {"gate", "ci", "all", "release"}
OTHER_TAGS = {"heavy", "simulator", "versions", "current", "current-only"}

# All tests run on the default version. Those tagged "versions" are repeated on the others, in the given tier.
DEFAULT_POSTGRES = "18"
OTHER_POSTGRES = {"13": "all", "14": "release", "15": "release", "16": "release", "17": "release", "19": "all"}


class Mistake(Exception):
    """An error that the user can correct. The message says how."""


def git(root, *arguments):
    """Returns the output, or None if git fails."""
    done = subprocess.run(["git", "-C", root, *arguments], capture_output=True, text=True, check=False)
    return None if done.returncode else done.stdout


def areas_in(text):
    patterns = collections.defaultdict(list)
    for line in text.splitlines():
        if line.strip() and not line.startswith("#"):
            patterns[line.split()[0]] += line.split()[1:]
    return dict(patterns)


def matching(patterns, paths):
    wanted = re.compile("|".join(fnmatch.translate("*/" + pattern) for pattern in patterns))
    return {path for path in paths if "/src/test/" not in path and wanted.match("/" + path)}


class Module:
    def __init__(self, path, pom):
        project = xml.fromstring(pom)
        self.path = path
        self.artifact = project.findtext("{*}artifactId")
        self.uses = {found.text for found in project.findall("{*}dependencies/{*}dependency/{*}artifactId")}
        # PostgreSQL refuses to run as root, so a module whose tests start it directly names a wrapper for Java.
        self.runs_as_postgres = any("as-postgres" in found.text for found in project.findall(".//{*}it.java"))


class TestClass:
    def __init__(self, tree, file):
        self.file = file
        self.module, path = file.split(TEST_SOURCES)
        self.name = path[:-len(".java")].replace("/", ".")
        self.simple = self.name.rsplit(".", 1)[-1]
        source = tree.text(file)
        self.is_unit = self.simple.endswith("Test")
        self.starts_agents = not self.is_unit and self.module.endswith("cluster-tests")
        self.is_abstract = re.search(r"^(public )?abstract class", source, re.M) is not None
        self.is_concurrent = re.search(r"^@Execution\(.*CONCURRENT", source, re.M) is not None
        self.tags = set(re.findall(r'^@Tag\("([^"]+)"\)', source, re.M))
        self.method_tags = set(re.findall(r'^ +@Tag\("([^"]+)"\)', source, re.M))
        self.size = max(1, len(re.findall(r"^ +@\w*Test\b", source, re.M)) + 2 * source.count("@ParameterizedTest"))
        unknown = self.tags - TIER_TAGS - OTHER_TAGS - tree.areas.keys()
        if unknown:
            raise Mistake(f"{file} has the unknown tag '{min(unknown)}'. Use a tag from CONTRIBUTING.md or an area from "
                          ".ci/runner/areas.txt")
        self.tier = min(self.tags & TIER_TAGS, default="gate" if self.is_unit else "all")


@dataclasses.dataclass(frozen=True)
class Test:
    """A class, or some of its methods, with one choice of software.

    The variant is empty, a major version of PostgreSQL, or "current" for the programs of Debian testing.
    """

    source: TestClass
    variant: str = ""
    methods: tuple = ()

    @property
    def label(self):
        return self.source.simple + (f"@{self.variant}" if self.variant else "")

    @property
    def key(self):
        return f"{self.source.module}:{self.label}"

    @property
    def tag(self):
        """The tag of the methods that this variant repeats."""
        return self.variant and ("current" if self.variant == "current" else "versions")

    @property
    def tier(self):
        if not self.variant or self.source.tier == "release":
            return self.source.tier
        return OTHER_POSTGRES.get(self.variant, "all")


class Tree:
    """The files of a checkout, including those that are not committed yet."""

    def __init__(self, root=ROOT):
        self.root = root
        listed = git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
        paths = listed.split("\0") if listed else self._walk()
        self.paths = sorted({path for path in paths if os.path.isfile(os.path.join(root, path))})
        self.areas = areas_in(self.text(".ci/runner/areas.txt"))
        self.modules = {posixpath.dirname(path): Module(posixpath.dirname(path), self.text(path))
                        for path in self.paths if path.endswith("/pom.xml")}
        self._test_sources = collections.defaultdict(list)
        for path in self.paths:
            if TEST_SOURCES in path:
                self._test_sources[posixpath.basename(path)[:-len(".java")]].append(path)

    def _walk(self):
        for directory, below, files in os.walk(self.root):
            below[:] = set(below) - {"target", ".git", "__pycache__"}
            yield from (os.path.relpath(os.path.join(directory, file), self.root) for file in files)

    @functools.cache
    def text(self, path):
        with open(os.path.join(self.root, path), encoding="utf-8") as file:
            return file.read()

    @functools.cached_property
    def hashes(self):
        """Git's hash of each file, so that the files can be compared with those of a commit."""
        found = {}
        for path in self.paths:
            with open(os.path.join(self.root, path), "rb") as file:
                content = file.read()
            found[path] = hashlib.sha1(b"blob %d\0" % len(content) + content).hexdigest()
        return found

    @functools.cached_property
    def upstream_hashes(self):
        """The hashes in the last commit that this checkout shares with its upstream branch, or else in HEAD."""
        base = git(self.root, "merge-base", "HEAD", "@{upstream}") or git(self.root, "merge-base", "HEAD", "origin/main") or "HEAD"
        entries = (git(self.root, "ls-tree", "-r", "-z", base.strip()) or "").split("\0")
        return {entry.split("\t")[1]: entry.split()[2] for entry in entries if entry}

    @functools.cached_property
    def tests(self):
        found = []
        for path in self.paths:
            if TEST_SOURCES in path and path.endswith(("Test.java", "IT.java")):
                source = TestClass(self, path)
                tags = source.tags | source.method_tags
                variants = [""] + list(OTHER_POSTGRES) * ("versions" in tags) + ["current"] * ("current" in tags)
                if "current-only" in tags:
                    variants = ["current"]
                found += [Test(source, variant) for variant in variants if not source.is_abstract]
        return found

    def named(self, name):
        """Returns the tests for CLASS[@VARIANT][#METHOD]. Several modules may have a class of that name."""
        label, _, method = name.partition("#")
        found = [test for test in self.tests if test.label == label]
        if not found:
            similar = sorted({test.label for test in self.tests if label.split("@")[0].lower() in test.label.lower()})
            raise Mistake(f"there is no test {label}. " + (f"Did you mean {', '.join(similar[:12])}?" if similar else
                                                           "'bin/test --all --list' lists the tests."))
        if method:
            found = [test for test in found
                     if any(re.search(rf"\b{re.escape(method)}\(", self.text(path)) for path in self._declarations(test.source))]
            if not found:
                raise Mistake(f"{label} has no method {method}")
        return [dataclasses.replace(test, methods=(method,) if method else ()) for test in found]

    def _declarations(self, source):
        """The files that may declare the methods of a class. It may inherit them from the test kit."""
        return self._sources(source.file) | {path for path in self.paths if path.startswith("dcs-testkit/src/main/java/")}

    @functools.cache
    def _code(self, path):
        return re.sub(r"(?ms)^ */\*.*?\*/|^ *//[^\n]*", "", self.text(path))

    @functools.cache
    def _helpers(self, path):
        """The test sources that a file names. A test class counts only as a superclass, or nearly all would use each other."""
        code = self._code(path)
        names = {name for name in re.findall(r"\b[A-Z]\w+", code) if not name.endswith(("IT", "Test"))}
        names |= set(re.findall(r"\bextends (\w+)", code))
        return {other for name in names for other in self._test_sources.get(name, ())
                if posixpath.dirname(other) == posixpath.dirname(path)
                or other.split(TEST_SOURCES)[1][:-len(".java")].replace("/", ".") in code}

    @functools.cache
    def _sources(self, path):
        found, pending = set(), [path]
        while pending:
            path = pending.pop()
            if path not in found:
                found.add(path)
                pending += self._helpers(path)
        return found

    def code_run_by(self, source):
        """The code of a test class, of the other test classes that it instantiates, and of their helpers."""
        files = set(self._sources(source.file))
        names = {name for path in files for name in re.findall(r"\bnew (\w+IT)\(", self._code(path))}
        for name in names:
            files.update(*map(self._sources, self._test_sources[name]))
        return [self._code(path) for path in files]

    @functools.cache
    def modules_below(self, module):
        used = [other.path for other in self.modules.values() if other.artifact in self.modules[module].uses]
        return {module}.union(*map(self.modules_below, used))

    @functools.cache
    def _files_of(self, prefix):
        return {path for path in self.paths if path.startswith(prefix)}

    @functools.cache
    def _area(self, name):
        return matching(self.areas[name], self.paths)

    @functools.cache
    def inputs(self, source):
        """The files whose change makes the result of this class stale; areas.txt describes the rules."""
        files = set(self._sources(source.file))
        pages = {page for path in files for page in re.findall(r'([\w-]+\.md)"', self._code(path))}
        files |= {path for path in self._files_of("docs/") if posixpath.basename(path) in pages}
        files |= self._files_of(source.module + "/src/test/resources/")
        modules = self.modules_below(source.module) if source.is_unit else self.modules if source.tier == "gate" else [source.module]
        for module in modules:
            files |= self._files_of(module + "/src/main/") | {module + "/pom.xml", "pom.xml"}
        return sorted(files.union(*(self._area(tag) for tag in source.tags & self.areas.keys())))

    @functools.cache
    def fingerprint(self, source=None):
        """Identifies the contents of the inputs of a class, or of all files."""
        paths = self.inputs(source) if source else self.paths
        return hashlib.sha1("".join(self.hashes[path] for path in paths).encode()).hexdigest()[:16]

    def differs_from_upstream(self, source):
        return any(self.hashes[path] != self.upstream_hashes.get(path) for path in self.inputs(source))
