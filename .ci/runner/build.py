"""Builds what the tests need, and nothing if no source has changed since the last build."""
import glob
import json
import os
import shutil
import subprocess
import tempfile
import xml.etree.ElementTree as xml

from .catalog import ROOT, Mistake

JAR = os.path.join(ROOT, "launcher/target/pgregent.jar")
STAMP = os.path.join(ROOT, "target/build.json")
LONG_AGO = 86400  # Not 0, which javap takes for a missing file.


def jdk(program):
    return os.path.join(os.environ["JAVA_HOME"], "bin", program)


def class_path(module):
    target = os.path.join(ROOT, module, "target")
    try:
        with open(f"{target}/test-classpath.txt", encoding="utf-8") as listed:
            return f"{target}/test-classes:{target}/classes:{listed.read().strip()}"
    except FileNotFoundError as missing:
        raise Mistake(f"{module} has not been built; run bin/test without --no-build") from missing


def version_of(path):
    try:
        status = os.stat(path)
        return [status.st_mtime_ns, status.st_size]
    except FileNotFoundError:
        return None


class Build:
    def __init__(self, tree):
        self.tree = tree
        self.sources = {path: version_of(os.path.join(ROOT, path)) for path in tree.paths
                        if "/src/" in path or path.endswith(("pom.xml", "THIRD-PARTY.txt", ".sample"))
                        or path.startswith(("bin/regent", ".mvn/"))}

    @staticmethod
    def _environment():
        """A copy of the checkout, another JDK, or a jar from another build makes the last build useless."""
        return [ROOT, os.environ["JAVA_HOME"], version_of(JAR)]

    def _last(self):
        try:
            with open(STAMP, encoding="utf-8") as file:
                last = json.load(file)
            return last if last["environment"] == self._environment() else None
        except FileNotFoundError:
            return None

    def update(self, lint, shortcut):
        """With `shortcut`, changed Java files are compiled without Maven if possible, which saves about a minute."""
        last = None if lint else self._last()
        if last and last["sources"] == self.sources and (shortcut or last["by_maven"]):
            return
        if os.path.exists(STAMP):
            os.remove(STAMP)
        by_maven = not (shortcut and last and self._compile_changes(last["sources"]))
        if by_maven:
            goals = ["-Plint", "verify"] if lint else ["-Denforcer.skip", "package"]
            print("Building" + (", with the static checks" if lint else ""), flush=True)
            if subprocess.run(["mvn", "-B", "-ntp", "-q", "-T", "1C", "-Pdeb", "-DskipTests", *goals], cwd=ROOT, check=False).returncode:
                raise Mistake("the build failed, see above; no test was run")
        with open(STAMP, "w", encoding="utf-8") as file:
            json.dump({"environment": self._environment(), "sources": self.sources, "by_maven": by_maven}, file)

    def _compile_changes(self, before):
        """Returns False if Maven is needed: for any other kind of change, or if other classes may have to be compiled again."""
        changed = [path for path in before.keys() | self.sources.keys() if before.get(path) != self.sources.get(path)]
        if not all(path.endswith(".java") and path in self.sources for path in changed):
            return False
        print(f"Compiling {len(changed)} changed file{'s' * (len(changed) != 1)}", flush=True)
        roots = {tuple(path.split("/java/")[0].split("/src/")) for path in changed}
        for module, scope in sorted(roots, key=lambda root: (len(self.tree.modules_below(root[0])), root)):
            files = [path for path in changed if path.startswith(f"{module}/src/{scope}/")]
            with tempfile.TemporaryDirectory() as output:
                if not self._compile(module, scope, files, output):
                    return False
        return True

    def _compile(self, module, scope, files, output):
        target = os.path.join(ROOT, module, "target")
        if not os.path.exists(f"{target}/test-classpath.txt"):
            return False
        plugin = "{*}build/{*}pluginManagement//{*}plugin[{*}artifactId='maven-compiler-plugin']/{*}configuration/{*}compilerArgs/*"
        options = [option.text for option in xml.parse(os.path.join(ROOT, "pom.xml")).findall(plugin)]
        compiler = [jdk("javac"), "-J-XX:TieredStopAtLevel=1", "--release", "17", "-g", "-encoding", "UTF-8", "-proc:none", *options]
        compiler.append("-Xlint:-path")  # A module may have no classes, or no test classes.
        if subprocess.run([*compiler, "-cp", class_path(module), "-d", output, *files], cwd=ROOT, check=False).returncode:
            raise Mistake("the compilation failed, see above; no test was run")
        classes = f"{target}/{'classes' if scope == 'main' else 'test-classes'}"
        compiled = glob.glob("**/*.class", root_dir=output, recursive=True)
        if not keeps_members(classes, output, compiled):
            return False
        for jar in glob.glob(f"{target}/pgregent-*.jar") + [JAR] * (scope == "main" and self._is_bundled(module)):
            if jar.endswith("-tests.jar") == (scope == "test"):
                subprocess.run([jdk("jar"), "-J-XX:TieredStopAtLevel=1", "--update", "--no-compress", "--file", jar, *compiled],
                               cwd=output, check=True)
        shutil.copytree(output, classes, dirs_exist_ok=True)
        for name in compiled:
            # Maven then takes these classes for outdated, and compiles everything that depends on them.
            os.utime(os.path.join(classes, name), (LONG_AGO, LONG_AGO))
        return True

    def _is_bundled(self, module):
        with open(os.path.join(ROOT, "launcher/bundle/target/classpath.txt"), encoding="utf-8") as listed:
            return module == "launcher/bundle" or f"{ROOT}/{module}/target/" in listed.read()


def keeps_members(old, new, classes):
    """Whether the new classes have all members and constants of the old ones that other classes can use."""
    # Anonymous classes have numbers for names.
    known = [name for name in classes if os.path.exists(os.path.join(old, name)) and not name.rsplit("$", 1)[-1][0].isdigit()]

    def members(directory):
        command = [jdk("javap"), "-J-XX:TieredStopAtLevel=1", "-package", "-constants", *known]
        owner, found = "", set()
        for line in subprocess.run(command, cwd=directory, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines():
            owner = owner if line.startswith(" ") else line
            found.add((owner, line))
        return found

    return not known or members(old) <= members(new)
