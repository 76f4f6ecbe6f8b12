"""Finds out which programs the selected tests run, and installs those that are missing."""
import re
import subprocess

from .catalog import ROOT, Mistake

# The groups of bin/dev/install-test-tools. An integration test needs a group if its code, or that of its helpers, matches.
# Guides and examples run programs that the code does not name, so a test that reads them gets the small tools.
USES = {
    "consul": r"\bConsulServer\b",
    "curl": r"\bcurl\b|\bDocPage\b",
    "etcd": r'\bEtcdServer\b|@Tag\("etcd"\)|"--initial-cluster|\betcd --',
    "haproxy": r'tool\("haproxy"\)',
    "network": r"\bnft\b",
    "patroni": r"pgregent/patroni",
    "pgbouncer": r"\bpgbouncer\b|\bDocPage\b",
    "prometheus": r"pgregent/prometheus",
    "zookeeper": r"\bZooKeeperServer\b",
}


def groups_for(tests, tree):
    texts = {text for test in tests if not test.source.is_unit for text in tree.code_run_by(test.source)}
    return [group for group, use in USES.items() if any(re.search(use, text) for text in texts)]


def check_scripts(ask):
    for command in (["bin/dev/install-test-tools", *(["--ask"] if ask else []), "lint"], ["bin/dev/check-scripts"]):
        if subprocess.run(command, cwd=ROOT, check=False).returncode:
            raise Mistake("the check of the shell scripts failed, see above; no test was run")


def install_tools(tests, tree, ask):
    groups = groups_for(tests, tree)
    if not groups:
        return
    command = ["bin/dev/install-test-tools", *(["--ask"] if ask else []), *groups]
    if subprocess.run(command, cwd=ROOT, check=False).returncode:
        raise Mistake("the selected tests need programs that are not installed, see above; no test was run")
