"""Tests the selection and the memory of bin/test on a small repository. TestRunnerTest runs this file."""
import os
import tempfile
import unittest

from .__main__ import parse, select
from .catalog import Mistake, Tree, git, matching
from .jobs import cases_in
from .results import Results
from .tools import USES, groups_for

POM = "<project><artifactId>{}</artifactId><dependencies><dependency><artifactId>{}</artifactId></dependency></dependencies></project>"
FILES = {
    ".ci/runner/areas.txt": "slots Slot*.java",
    "pom.xml": "<project/>",
    "docs/guide.md": "text",
    "core/pom.xml": POM.format("core", "none"),
    "core/src/main/java/p/Slots.java": "",
    "core/src/main/java/p/Other.java": "",
    "core/src/test/java/p/CoreTest.java": "class CoreTest {}",
    "it/pom.xml": POM.format("it", "core"),
    "it/src/test/java/p/Helper.java": "class Helper {}",
    "it/src/test/java/p/GateIT.java": '@Tag("gate")\nclass GateIT {}',
    "it/src/test/java/p/GuideIT.java": 'class GuideIT { Helper page = new Helper("guide.md"); }',
    "it/src/test/java/p/SlotsIT.java": '@Tag("slots")\nclass SlotsIT {\n    @Tag("versions")\n    void one() {}\n    void two() {}\n}',
    "it/src/test/java/p/ImageIT.java": '@Tag("release")\nclass ImageIT {}',
}


class RunnerTest(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root, self.file = f"{directory.name}/checkout", f"{directory.name}/results.json"
        for path, text in FILES.items():
            self.append(path, text)
        for command in ("init", "add .", "-c user.name=a -c user.email=a@example.com commit --no-gpg-sign --no-verify -m first"):
            self.assertIsNotNone(git(self.root, *command.split()))

    def append(self, path, text="\n// changed"):
        os.makedirs(os.path.dirname(f"{self.root}/{path}"), exist_ok=True)
        with open(f"{self.root}/{path}", "a", encoding="utf-8") as file:
            file.write(text)

    def selected(self, arguments):
        tree = Tree(self.root)
        tests = select(parse(arguments.split()), tree, Results(tree, self.file))
        return [test.label + "".join("#" + method for method in test.methods) for test in tests]

    def ran(self, arguments, *failing):
        tree = Tree(self.root)
        results = Results(tree, self.file)
        for test in select(parse(arguments.split()), tree, results):
            results.record(test, set(failing), 1, 1, "output")

    def test_tags_decide_the_suite(self):
        self.assertEqual(self.selected(""), ["CoreTest", "GateIT"])
        self.assertEqual(self.selected("--all"), ["CoreTest", "GateIT", "GuideIT", "SlotsIT", "SlotsIT@13", "SlotsIT@19"])
        self.assertEqual(self.selected("--suite release"), ["ImageIT", "SlotsIT@14", "SlotsIT@15", "SlotsIT@16", "SlotsIT@17"])

    def test_without_results_only_the_local_changes_count(self):
        self.assertEqual(self.selected("--changed"), [])
        self.append("core/src/main/java/p/Other.java")
        self.assertEqual(self.selected("--changed"), ["CoreTest", "GateIT"])

    def test_a_change_makes_the_tests_of_its_area_stale_until_they_pass(self):
        self.ran("--all")
        self.append("core/src/main/java/p/Slots.java")
        self.assertEqual(self.selected("--changed"), ["CoreTest", "GateIT", "SlotsIT", "SlotsIT@13", "SlotsIT@19"])
        self.ran("--changed")
        self.assertEqual(self.selected("--changed"), [])

    def test_a_test_depends_on_the_helpers_and_pages_that_it_names(self):
        for path in ("docs/guide.md", "it/src/test/java/p/Helper.java"):
            self.ran("--all")
            self.append(path)
            self.assertEqual(self.selected("--changed"), ["GuideIT"])

    def test_only_failed_methods_are_repeated_and_another_method_does_not_clear_them(self):
        self.ran("SlotsIT", "one")
        self.ran("SlotsIT#two")
        self.assertEqual(self.selected("--failed"), ["SlotsIT#one"])
        self.ran("--failed")
        self.assertEqual(self.selected("--failed"), [])

    def test_code_that_failed_is_stale_when_it_returns(self):
        self.ran("SlotsIT", "one")
        self.append("core/src/main/java/p/Slots.java")
        self.ran("SlotsIT")
        git(self.root, "checkout", ".")
        self.assertEqual(self.selected("--changed"), ["SlotsIT"])

    def test_one_method_does_not_make_its_class_current(self):
        self.append("it/src/test/java/p/SlotsIT.java")
        self.ran("SlotsIT#one")
        self.assertIn("SlotsIT", self.selected("--changed"))

    def test_a_slice_begins_with_the_test_that_has_waited_longest(self):
        self.ran("GateIT")
        self.ran("CoreTest")
        self.assertEqual(self.selected("--suite gate --minutes 5"), [])
        self.append("docs/guide.md")
        self.assertEqual(self.selected("--suite gate --minutes 5"), ["GateIT", "CoreTest"])

    def test_mistakes_are_named(self):
        self.assertRaisesRegex(Mistake, "Did you mean GateIT", self.selected, "gate")
        self.assertRaisesRegex(Mistake, "has no method three", self.selected, "SlotsIT#three")
        self.append("it/src/test/java/p/GateIT.java", '\n@Tag("lnog")')
        self.assertRaisesRegex(Mistake, "unknown tag 'lnog'", self.selected, "")


class ReportTest(unittest.TestCase):
    def test_a_method_may_take_over_a_thousand_seconds(self):
        with tempfile.TemporaryDirectory() as reports:
            with open(f"{reports}/report.xml", "w", encoding="utf-8") as report:
                report.write('<testsuite><testcase name="one()" classname="p.SlowIT" time="1,207.5"/></testsuite>')
            self.assertEqual([case.seconds for case in cases_in(reports)], [1207.5])


class ProjectTest(unittest.TestCase):
    def test_a_suite_installs_only_the_programs_that_it_runs(self):
        tree = Tree()

        def groups(arguments):
            return " ".join(groups_for(select(parse(arguments.split()), tree, None), tree))

        self.assertIn(f"wanted=(java maven postgresql basics {groups('')})", tree.text("bin/dev/install-test-tools"))
        self.assertEqual(groups("--suite ci"), "consul curl etcd haproxy network patroni pgbouncer zookeeper")
        self.assertEqual(groups("--all"), " ".join(USES))
        self.assertEqual(groups("ConsulContractIT EtcdSettingsTest"), "consul")
        self.assertIn("etcd", groups("LostKeysIT"))

    def test_every_pattern_of_an_area_matches_a_file(self):
        tree = Tree()
        self.assertEqual([pattern for patterns in tree.areas.values() for pattern in patterns if not matching([pattern], tree.paths)], [])

    def test_every_cluster_test_outside_the_gate_has_an_area(self):
        tree = Tree()
        self.assertEqual([test.label for test in tree.tests if test.source.starts_agents
                          and test.source.tier != "gate" and not test.source.tags & tree.areas.keys()], [])
