package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.source.tree.BinaryTree;
import com.sun.source.tree.CompilationUnitTree;
import com.sun.source.tree.Tree;
import com.sun.source.util.JavacTask;
import com.sun.source.util.TreeScanner;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.tools.JavaCompiler;
import javax.tools.StandardJavaFileManager;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

/** Checks the rules for the source code that neither the formatter nor the compiler knows. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class SourceRulesTest {
    private static final Path ROOT = Path.of("../..");
    private static final int WIDTH = 120;

    private final Map<Path, String> sources = new TreeMap<>();
    private List<Path> modules;

    @BeforeAll
    void readAllModules() throws IOException {
        modules = Pattern.compile("<module>(.*)</module>")
                .matcher(Files.readString(ROOT.resolve("pom.xml")))
                .results()
                .map(module -> ROOT.resolve(module.group(1)))
                .toList();
        for (Path source : modules.stream()
                .map(module -> module.resolve("src"))
                .filter(Files::exists)
                .toList()) {
            try (Stream<Path> files = Files.walk(source)) {
                for (Path file :
                        files.filter(each -> each.toString().endsWith(".java")).toList()) {
                    sources.put(file, Files.readString(file));
                }
            }
        }
    }

    /** Returns the names of the classes below these top-level directories whose code matches. Tests do not count. */
    private List<String> classesWith(String directories, String code) {
        Pattern pattern = Pattern.compile(code);
        return sources.keySet().stream()
                .filter(file -> ROOT.relativize(file).toString().matches("(" + directories + ").*/src/main/.*"))
                .filter(file -> pattern.matcher(sources.get(file)).find())
                .map(file -> file.getFileName().toString().replace(".java", ""))
                .toList();
    }

    private List<String> classesWith(String code) {
        return classesWith("(?!testing|dcs-testkit)", code);
    }

    /** The other classes start a program that outlives the call, or that needs the terminal. */
    @Test
    void aProgramIsRunAsASubprocess() {
        assertThat(classesWith("new ProcessBuilder|getRuntime\\(\\)\\s*\\.exec"))
                .containsExactlyInAnyOrder(
                        "Subprocess",
                        "Editor",
                        "GuardProcess",
                        "Jvm",
                        "LocalCluster",
                        "LocalPooler",
                        "PgProcess",
                        "PoolerProcess",
                        "UserCommand",
                        "VolumeLock");
    }

    @Test
    void aFileIsReplacedByAtomicFiles() {
        assertThat(classesWith("ATOMIC_MOVE|\\.renameTo\\(|\\bmv .*\\.new"))
                .containsExactlyInAnyOrder("AtomicFiles", "AsUser");
    }

    /** A DCS plug-in has a directory of its own. */
    @Test
    void theStateDirectoryIsLaidOutByStateEntry() {
        assertThat(classesWith(
                        "(?!testing|dcs-)",
                        "stateDir(\\(\\))?(\\s*\\.\\w+\\(\\))?\\s*(\\.resolve\\((?!\"\\.\\.\")|\\+ \"/)"))
                .containsExactly("StateEntry");
    }

    @Test
    void commandsAndOperationsWaitWithADeadline() {
        assertThat(classesWith("cli/|operations|client/admin", "(Thread|SECONDS)\\.sleep\\(|parkNanos"))
                .isEmpty();
    }

    /** The other classes have loops that run as long as the agent does, or a thread that helps an operation. */
    @Test
    void longWorkIsAnOperation() {
        assertThat(classesWith("operations/runtime", "new Thread\\(|Executors\\.|OwnThreads\\.(start|named)"))
                .containsExactlyInAnyOrder(
                        "OperationRegistry",
                        "BackgroundCheck",
                        "BackgroundLoop",
                        "EventService",
                        "Backups",
                        "IncludedPooler",
                        "LocalPooler",
                        "PgBouncer",
                        "PgGenerations",
                        "RestartedServers",
                        "UntrustedCode");
    }

    /** Health checks have deadlines of their own, and a rolling restart uses Patroni's endpoints. */
    @Test
    void operationsAskTheMembersThroughMemberCalls() {
        assertThat(classesWith("operations/runtime", "java\\.net\\.http|protocol\\.(Transport|AgentClient);"))
                .containsExactlyInAnyOrder("MemberCalls", "Health", "RestartedServers", "Webhook");
    }

    @Test
    void theZooKeeperClientDoesNotDependOnTheEmbeddedServer() {
        assertThat(classesWith("import org.pgregent.dcs.zookeeper.embedded")).containsExactly("ZooKeeperProvider");
    }

    @Test
    void operationsPrintNothing() {
        assertThat(classesWith("operations|client/", "(?m)^[^*\\n]*System\\.(out|err)"))
                .isEmpty();
    }

    @Test
    void everyModuleHasAReadme() {
        assertThat(modules)
                .allSatisfy(module -> assertThat(module.resolve("README.md")).exists());
    }

    /** A text block has SQL, a script or the output of a program, whose lines cannot be broken at will. */
    @Test
    void noLineOutsideATextBlockIsTooWide() {
        List<String> wide = new ArrayList<>();
        sources.forEach((file, text) -> text.replaceAll("(?s)\"{3}\\n.*?\"{3}", "\n")
                .lines()
                .filter(line -> line.length() > WIDTH)
                .forEach(line -> wide.add(file.getFileName() + ": " + line.strip())));
        assertThat(wide).isEmpty();
    }

    @Test
    void noConditionReliesOnThePrecedenceOfAndOverOr() throws IOException {
        JavaCompiler compiler = ToolProvider.getSystemJavaCompiler();
        List<String> mixed = new ArrayList<>();
        List<Path> candidates = sources.keySet().stream()
                .filter(file -> sources.get(file).contains("||"))
                .toList();
        try (StandardJavaFileManager files = compiler.getStandardFileManager(null, null, StandardCharsets.UTF_8)) {
            JavacTask task = (JavacTask)
                    compiler.getTask(null, files, null, null, null, files.getJavaFileObjectsFromPaths(candidates));
            for (CompilationUnitTree unit : task.parse()) {
                new MixedConditions()
                        .scan(unit, condition -> mixed.add(unit.getSourceFile().getName() + ": " + condition));
            }
        }
        assertThat(mixed).as("name the parts of these conditions").isEmpty();
    }

    private static final class MixedConditions extends TreeScanner<Void, Consumer<Tree>> {
        @Override
        public Void visitBinary(BinaryTree node, Consumer<Tree> found) {
            boolean containsAnd = Stream.of(node.getLeftOperand(), node.getRightOperand())
                    .anyMatch(operand -> operand.getKind() == Tree.Kind.CONDITIONAL_AND);
            if (node.getKind() == Tree.Kind.CONDITIONAL_OR && containsAnd) {
                found.accept(node);
            }
            return super.visitBinary(node, found);
        }
    }
}
