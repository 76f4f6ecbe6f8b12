package org.pgregent.launcher;

import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideOutsideOfPackages;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;
import static java.util.Map.entry;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.JavaCodeUnit;
import com.tngtech.archunit.core.domain.JavaModifier;
import com.tngtech.archunit.core.domain.JavaType;
import com.tngtech.archunit.core.domain.properties.HasModifiers;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.pgregent.PgRegent;
import org.pgregent.launcher.ctl.CtlMain;

/** Checks the dependencies of the modules agent, ctl and bundle. To allow a new dependency, add it here first. */
class ArchitectureTest {

    private static final JavaClasses ALL = modulesOf(PgRegent.class, CtlMain.class, Main.class);

    private static final String API = "org.pgregent";
    private static final String MAIN = "org.pgregent.launcher";
    private static final String CONFIG = MAIN + ".config";
    private static final String SCHEMA = CONFIG + ".schema";
    private static final String SOURCE = CONFIG + ".source";
    private static final String CTL = MAIN + ".ctl";
    private static final String CTL_CLIENT = CTL + ".client";
    private static final String CONSOLE = CTL + ".console";
    private static final String ROLLOUT = CTL + ".rollout";
    private static final String DEMO = MAIN + ".demo";
    private static final String LOG = MAIN + ".log";
    private static final String NOTIFY = MAIN + ".notify";
    private static final String PLUGIN = MAIN + ".plugin";
    private static final String PROCESS = MAIN + ".process";
    private static final String REST = MAIN + ".rest";
    private static final String REST_CLIENT = REST + ".client";
    private static final String METRICS = REST + ".metrics";
    private static final String HEALTH = REST + ".health";
    private static final String STATUS = REST + ".status";
    private static final String RUN = MAIN + ".run";
    private static final String SCRATCH = MAIN + ".scratch";
    private static final String SECURITY = MAIN + ".security";
    private static final String SETUP = MAIN + ".setup";

    /** For each package, the other packages of these modules that it may use. */
    private static final Map<String, List<String>> MAY_USE = Map.ofEntries(
            // Packages of the module launcher/agent.
            entry(SCRATCH, List.of()),
            entry(SECURITY, List.of()),
            entry(SCHEMA, List.of()),
            entry(PLUGIN, List.of(SCHEMA, SECURITY)),
            entry(SOURCE, List.of(SCHEMA, PLUGIN)),
            entry(CONFIG, List.of(SCHEMA, SOURCE, PLUGIN, SECURITY)),
            entry(STATUS, List.of()),
            entry(HEALTH, List.of(STATUS, SECURITY)),
            entry(METRICS, List.of(STATUS, HEALTH)),
            entry(REST, List.of(CONFIG, STATUS, METRICS, HEALTH)),
            entry(REST_CLIENT, List.of(REST, STATUS)),
            entry(RUN, List.of(CONFIG, SCHEMA, SOURCE, PLUGIN, SECURITY, REST, REST_CLIENT, METRICS, HEALTH)),
            entry(API, List.of(RUN, SCHEMA)),
            // Packages of the module launcher/ctl.
            entry(CTL_CLIENT, List.of(CONFIG, SCHEMA, REST, REST_CLIENT)),
            entry(CONSOLE, List.of(CTL_CLIENT, SCHEMA, SOURCE, RUN)),
            entry(ROLLOUT, List.of(CTL_CLIENT, CONSOLE)),
            entry(CTL, List.of(CTL_CLIENT, CONSOLE, ROLLOUT, CONFIG, SCHEMA, SOURCE, REST_CLIENT, HEALTH)),
            // Packages of the module launcher/bundle.
            entry(NOTIFY, List.of()),
            entry(PROCESS, List.of(RUN, SECURITY)),
            entry(LOG, List.of(CONFIG, REST)),
            entry(SETUP, List.of(SCRATCH, CONFIG, SCHEMA, SOURCE, SECURITY, CTL_CLIENT, PROCESS, CONSOLE)),
            entry(DEMO, List.of(PROCESS, SCRATCH, SECURITY)),
            entry(
                    MAIN,
                    List.of(
                            CONFIG,
                            SCHEMA,
                            SOURCE,
                            PLUGIN,
                            SECURITY,
                            REST_CLIENT,
                            RUN,
                            CTL,
                            DEMO,
                            LOG,
                            NOTIFY,
                            PROCESS,
                            SCRATCH,
                            SETUP)));

    @Test
    void freeSpaceIsMeasuredWithoutTheMountTable() {
        noClasses()
                .should()
                .callMethod(Files.class, "getFileStore", Path.class)
                .because("it fails in a chroot; use DiskSpace")
                .check(ALL);
    }

    @Test
    void everyClassIsInAKnownPackage() {
        classes()
                .should()
                .resideInAnyPackage(MAY_USE.keySet().toArray(String[]::new))
                .check(ALL);
    }

    @Test
    void eachPackageUsesOnlyTheListedPackages() {
        MAY_USE.forEach((user, used) -> classes()
                .that()
                .resideInAPackage(user)
                .should()
                .onlyDependOnClassesThat(resideOutsideOfPackages(API, MAIN + "..")
                        .or(resideInAnyPackage(
                                Stream.concat(Stream.of(user), used.stream()).toArray(String[]::new))))
                .check(ALL));
    }

    @Test
    void packagesHaveNoCycles() {
        slices().matching("org.(**)").should().beFreeOfCycles().check(ALL);
    }

    /** Only two classes may use Guice: Wiring, which defines the bindings, and Node, which creates the injector. */
    @Test
    void onlyTheWiringUsesGuice() {
        noClasses()
                .that()
                .haveNameNotMatching(RUN + "\\.(Wiring|Node)(\\$.*)?")
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage("com.google.inject..", "jakarta.inject..")
                .check(ALL);
    }

    @Test
    void onlyTheRestServerUsesJetty() {
        noClasses()
                .that()
                .resideOutsideOfPackage(REST)
                .should()
                .dependOnClassesThat()
                .resideInAPackage("org.eclipse.jetty..")
                .check(ALL);
    }

    /**
     * No class may use Jetty's internal packages, except TolerantHttp: it must accept requests without a Host header,
     * and Jetty has no public API for that.
     */
    @Test
    void jettysInternalPackagesAreNotUsed() {
        noClasses()
                .that()
                .haveNameNotMatching(REST + "\\.TolerantHttp(\\$.*)?")
                .should()
                .dependOnClassesThat()
                .resideInAPackage("org.eclipse.jetty..internal..")
                .check(ALL);
    }

    /**
     * The agent module must not depend on picocli or Logback, because an application that embeds the agent has its own
     * command line and logging backend.
     */
    @Test
    void theEmbeddableAgentUsesNeitherPicocliNorLogback() {
        noClasses()
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage("picocli..", "ch.qos.logback..")
                .check(modulesOf(PgRegent.class));
    }

    @Test
    void thePublicApiExposesOnlyItsOwnTypesAndThoseOfTheJdbcClientTheDcsInterfaceAndTheJdk() {
        assertThat(ALL.stream().filter(type -> type.getPackageName().equals(API) && isVisible(type)))
                .isNotEmpty()
                .allSatisfy(type -> assertThat(exposedBy(type))
                        .as(type.getName())
                        .flatMap(JavaType::getAllInvolvedRawTypes)
                        .map(JavaClass::getBaseComponentType)
                        .filteredOn(used -> !used.isPrimitive())
                        .allMatch(resideInAnyPackage(API, "org.pgregent.jdbc", "org.pgregent.dcs.spi", "java..")));
    }

    /** Returns the supertypes and the types in the signatures of the public and protected members. */
    private static List<JavaType> exposedBy(JavaClass type) {
        List<JavaType> types = new ArrayList<>(type.getInterfaces());
        type.getSuperclass().ifPresent(types::add);
        types.addAll(type.getTypeParameters());
        type.getFields().stream().filter(ArchitectureTest::isVisible).forEach(field -> types.add(field.getType()));
        for (JavaCodeUnit method : type.getCodeUnits()) {
            if (isVisible(method)) {
                types.add(method.getReturnType());
                types.addAll(method.getParameterTypes());
                types.addAll(method.getExceptionTypes());
            }
        }
        return types;
    }

    private static boolean isVisible(HasModifiers element) {
        return element.getModifiers().contains(JavaModifier.PUBLIC)
                || element.getModifiers().contains(JavaModifier.PROTECTED);
    }

    /** Imports the main classes of the modules that contain the given classes. */
    private static JavaClasses modulesOf(Class<?>... members) {
        return new ClassFileImporter()
                .importUrls(Stream.of(members)
                        .map(member ->
                                member.getProtectionDomain().getCodeSource().getLocation())
                        .toList());
    }
}
