"""Measures with JaCoCo which code the tests reach, in their own JVMs and in the agents and commands that they start."""
import csv
import glob
import os
import re
import shutil
import subprocess
import tempfile
import xml.etree.ElementTree as xml
import zipfile

from .build import JAR, jdk
from .catalog import ROOT, Mistake

VERSION = "0.8.14"
OUTPUT = os.path.join(ROOT, "target", "coverage")
NOT_SHIPPED = ("testing/soak", "examples/", "bom/")
HOLD_DATA = ("host", "pg-adapter", "operations/runtime", "operations/provisioning",
             "cli/setup", "dcs-zookeeper", "ha-core", "rest-api", "cli/ctl", "launcher/agent")
# Calls and decisions that delete or replace something, as far as their names tell.
DESTRUCTIVE = re.compile(r"""
    Files\.(delete|move) | "rm[ "] | "-delete" | \bDROP\b | pg_drop_
    | \b(delete|discard|erase|setAside|retire|reinit|rewindFrom)\w*\( | \b(empty[A-Z]\w*|(remove|replace)\w*Data)\(
    | (?<![.\w])(empty|remove|drop)\( | \b(data|dataDirectory|database|copy)\.remove\( | Content\.empty\(
    | new\ (Action\.)?(Remove|Replace|Reinit|Rewind|SetAside|Delete|Discard|Drop)\w*\(
""", re.VERBOSE)


class Coverage:
    def __init__(self):
        # Other users write here, and so do machines that have a /tmp of their own.
        self.directory = tempfile.mkdtemp(prefix="pgregent-coverage-", dir="/var/tmp")
        os.chmod(self.directory, 0o1733)
        self.agent = fetch("org.jacoco.agent", "runtime")
        self.tool = fetch("org.jacoco.cli", "nodeps")

    def _jacoco(self, *arguments):
        subprocess.run([jdk("java"), "-jar", self.tool, *arguments, "--quiet"], check=True)

    def jvm_option(self, name):
        return f"-javaagent:{self.agent}=includes=org.pgregent.*,destfile={self.directory}/{name}.exec"

    def instrumented_jar(self):
        """Returns a jar that measures itself. A Java agent would not reach every JVM, and would make each start seconds slower."""
        with tempfile.TemporaryDirectory() as work:
            with zipfile.ZipFile(JAR) as jar:
                jar.extractall(f"{work}/plain", [name for name in jar.namelist() if name.startswith("org/pgregent/")])
            classes = f"{work}/instrumented"
            self._jacoco("instrument", f"{work}/plain", "--dest", classes)
            with zipfile.ZipFile(self.agent) as agent:
                agent.extractall(classes, [name for name in agent.namelist() if name.startswith("org/jacoco/")])
            (offline,) = glob.glob("org/jacoco/**/Offline.class", root_dir=classes, recursive=True)
            with open(os.path.join(os.path.dirname(__file__), "Offline.java.in"), encoding="utf-8") as template:
                source = template.read().replace("@PACKAGE@", os.path.dirname(offline).replace("/", "."))
            with open(f"{work}/Offline.java", "w", encoding="utf-8") as file:
                file.write(source.replace("@DIRECTORY@", self.directory))
            subprocess.run([jdk("javac"), "--release", "17", "-cp", classes, "-d", classes, f"{work}/Offline.java"], check=True)
            copy = shutil.copy(JAR, OUTPUT)
            subprocess.run([jdk("jar"), "--update", "--no-compress", "--file", copy, "org"], cwd=classes, check=True)
            return copy

    def forget(self):
        """Discards what was measured so far. The warm-ups of an installation are not tests."""
        for file in glob.glob(f"{self.directory}/*.exec"):
            os.remove(file)

    def report(self, tree):
        """Adds this run to the earlier ones, and returns a line for the summary. JaCoCo ignores the data of changed classes."""
        total = f"{OUTPUT}/all.exec"
        self._jacoco("merge", *glob.glob(total), *glob.glob(f"{self.directory}/*.exec"), "--destfile", f"{total}.new")
        os.replace(f"{total}.new", total)
        shutil.rmtree(self.directory)
        code = []
        for module in tree.modules:
            if os.path.isdir(f"{ROOT}/{module}/src/main/java") and not module.startswith(NOT_SHIPPED):
                code += ["--classfiles", f"{ROOT}/{module}/target/classes", "--sourcefiles", f"{ROOT}/{module}/src/main/java"]
        self._jacoco("report", total, *code, "--name", "pgregent", "--encoding", "UTF-8",
                     "--html", OUTPUT, "--xml", f"{OUTPUT}/all.xml", "--csv", f"{OUTPUT}/all.csv")
        with open(f"{OUTPUT}/all.csv", encoding="utf-8") as file:
            rows = list(csv.DictReader(file))
        missed = list(unreached_destructive_lines())
        with open(f"{OUTPUT}/destructive.txt", "w", encoding="utf-8") as file:
            file.writelines(missed)
        return (f"COVERAGE: the runs so far have reached {share(rows, 'LINE'):.0%} of the lines and {share(rows, 'BRANCH'):.0%} "
                f"of the branches; see target/coverage/index.html. They have missed {len(missed)} lines that seem to delete or "
                "replace something; see target/coverage/destructive.txt")


def unreached_destructive_lines():
    for package in xml.parse(f"{OUTPUT}/all.xml").iter("package"):
        for source in package.iter("sourcefile"):
            paths = (f"{module}/src/main/java/{package.get('name')}/{source.get('name')}" for module in HOLD_DATA)
            path = next((path for path in paths if os.path.exists(f"{ROOT}/{path}")), None)
            if path is None:
                continue
            with open(f"{ROOT}/{path}", encoding="utf-8") as file:
                lines = file.readlines()
            for number in (int(line.get("nr")) for line in source.iter("line") if line.get("ci") == "0"):
                if number <= len(lines) and DESTRUCTIVE.search(lines[number - 1]):
                    yield f"{path}:{number}: {lines[number - 1].lstrip()}"


def share(rows, counter):
    covered, missed = (sum(int(row[f"{counter}_{state}"]) for row in rows) for state in ("COVERED", "MISSED"))
    return covered / (covered + missed)


def fetch(artifact, classifier):
    file = f"{OUTPUT}/{artifact}-{VERSION}-{classifier}.jar"
    command = ["mvn", "-B", "-ntp", "-q", "-pl", ".", "dependency:copy", f"-Dartifact=org.jacoco:{artifact}:{VERSION}:jar:{classifier}",
               f"-DoutputDirectory={OUTPUT}"]
    if not os.path.exists(file) and subprocess.run(command, cwd=ROOT, check=False).returncode:
        raise Mistake(f"Maven could not download {artifact}, see above; no test was run")
    return file
