"""Provides the directories and programs of one run."""
import fcntl
import glob
import hashlib
import os
import shutil
import signal
import stat
import subprocess
import tempfile

from .build import JAR
from .catalog import DEFAULT_POSTGRES, ROOT, Mistake

IN_MEMORY_BYTES = 4 << 30


def can_run_programs_in(directory):
    """Docker mounts /dev/shm with noexec, and hardened systems do so with /tmp."""
    return os.access(directory, os.W_OK | os.X_OK) and not os.statvfs(directory).f_flag & os.ST_NOEXEC


def choose_parent():
    """Prefers /dev/shm if it has enough space, because fsync is fast there."""
    memory = "/dev/shm"
    if can_run_programs_in(memory) and shutil.disk_usage(memory).free >= IN_MEMORY_BYTES:
        return memory
    on_disk = [tempfile.gettempdir(), "/var/tmp"]
    for directory in on_disk:
        if can_run_programs_in(directory):
            return directory
    raise Mistake(f"the tests run programs in a temporary directory, but {' and '.join(on_disk)} are read-only or mounted "
                  "with noexec. Set TMPDIR to another directory")


class Workplace:
    def __init__(self, coverage=None):
        self.coverage = coverage
        self.parent = choose_parent()
        self.directory = tempfile.mkdtemp(prefix="pgregent-", dir=self.parent)
        os.chmod(self.directory, 0o755)
        self.tmp = self._make("tmp")
        self.reports = self._make("reports")
        self.program = self._program_lock = None
        self.notes = []
        self._installed = {}

    def _make(self, name):
        path = os.path.join(self.directory, name)
        os.mkdir(path)
        os.chmod(path, 0o1777)
        return path

    def install_program(self, archive):
        """Installs pgregent like the Debian package, with the class data archives, which halve the startup time.

        Creating those takes seconds, so the installation is kept until a run needs another one.
        """
        jar = self.coverage.instrumented_jar() if self.coverage else JAR
        files = {"pgregent.jar": jar, "bin/regent": f"{ROOT}/bin/regent", "bin/regentctl": f"{ROOT}/bin/regentctl"}
        digest = hashlib.sha1(os.environ["JAVA_HOME"].encode())
        for source in [archive] if archive else files.values():
            with open(source, "rb") as file:
                digest.update(file.read())
        installations = own_directory(os.path.join(self.parent, f"pgregent-programs-{os.getuid()}"))
        self.program = os.path.join(installations, digest.hexdigest()[:12])
        with open(os.path.join(installations, ".lock"), "w", encoding="ascii") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not os.path.exists(f"{self.program}/complete"):
                shutil.rmtree(self.program, ignore_errors=True)
                self._install(files, archive)
            self._program_lock = os.open(self.program, os.O_RDONLY)
            fcntl.flock(self._program_lock, fcntl.LOCK_SH)
            for other in glob.glob(f"{installations}/*"):
                remove_unless_in_use(other)

    def _install(self, files, archive):
        os.makedirs(f"{self.program}/bin")
        if archive:
            subprocess.run(["tar", "-xf", archive, "--strip-components=1", "-C", self.program], check=True)
        else:
            for name, source in files.items():
                shutil.copy(source, f"{self.program}/{name}")
        # The warm-ups and the agents run as other users.
        subprocess.run(["chmod", "-R", "a+rX", self.program], check=True)
        # The tests need not wait for the archive of regentctl, which works without it.
        warm_up = subprocess.Popen(["bin/regentctl", "internal-warm-up"], cwd=self.program, umask=0o022)
        if subprocess.run(["bin/regent", "--version"], cwd=self.program, stdout=subprocess.DEVNULL, check=False).returncode:
            raise Mistake("'regent --version' failed, see above; no test was run")
        if self.coverage:
            warm_up.wait()
            self.coverage.forget()
        open(f"{self.program}/complete", "w", encoding="ascii").close()

    def _installation(self, consequence, *command):
        """Returns the directory that an installation script prints, or None after noting the consequence."""
        if command not in self._installed:
            done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
            self._installed[command] = None if done.returncode else done.stdout.strip()
            if done.returncode:
                self.notes.append(f"NOT TESTED: {consequence}, because '{' '.join(command)}' failed")
        return self._installed[command]

    def properties(self, test):
        """Installs the software for an integration test, and returns the properties that locate it, or None if it is missing."""
        tools = "bin/dev/install-test-tools"
        if "kubernetes" in test.source.tags and not self._installation("Kubernetes", tools, "--kubernetes"):
            return None
        found = {"pgregent.jar": f"{self.program}/pgregent.jar" if self.program else JAR, "pgregent.variant": test.variant,
                 "pgregent.plugin": f"{ROOT}/examples/custom-dcs/target/plugin/postgres-table"}
        version = test.variant if test.tag == "versions" else DEFAULT_POSTGRES
        postgres = self._installation(f"PostgreSQL {version}", tools, "--postgres", version)
        if postgres:
            found["pgregent.postgres"] = postgres
        elif test.tag == "versions":
            return None
        if test.tag == "current":
            found["pgregent.tools"] = self._installation("the programs of Debian testing", "bin/dev/install-current", "tools")
        return None if None in found.values() else found

    def remove(self):
        """Kills the processes that use the directories, then deletes them. Servers may outlive their test."""
        for process in glob.glob("/proc/[0-9]*"):
            try:
                with open(f"{process}/cmdline", encoding="utf-8", errors="replace") as words:
                    if self.directory in words.read():
                        os.kill(int(process.rsplit("/", 1)[1]), signal.SIGKILL)
            except (FileNotFoundError, ProcessLookupError, PermissionError):
                continue  # The process has exited, or belongs to another user.
        shutil.rmtree(self.directory, ignore_errors=True)


def own_directory(path):
    """Creates a directory with a predictable name in a public place, and makes sure that no other user has done so first."""
    os.makedirs(path, exist_ok=True)
    status = os.lstat(path)
    if not stat.S_ISDIR(status.st_mode) or status.st_uid != os.getuid():
        raise Mistake(f"{path} is not a directory of this user; remove it")
    os.chmod(path, 0o755)
    return path


def remove_unless_in_use(directory):
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        shutil.rmtree(directory)
    except BlockingIOError:
        pass  # A run is using it.
    finally:
        os.close(descriptor)
