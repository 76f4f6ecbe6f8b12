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
import org.pgregent.config.LauncherConfig;
import org.pgregent.ctl.CtlMain;
import org.pgregent.host.Jvm;
import org.pgregent.operations.backup.Backups;
import org.pgregent.operations.provisioning.Authority;
import org.pgregent.rest.RestApi;
import org.pgregent.setup.InitCommand;

/**
 * Checks the dependencies of the modules above ha-core and the adapter. To allow a new dependency, add it here first.
 */
class ArchitectureTest {

    private static final JavaClasses ALL = modulesOf(
            Jvm.class,
            LauncherConfig.class,
            Backups.class,
            RestApi.class,
            PgRegent.class,
            Authority.class,
            CtlMain.class,
            InitCommand.class,
            Main.class);

    private static final String API = "org.pgregent";
    private static final String MAIN = "org.pgregent.launcher";
    private static final String CONFIG = API + ".config";
    private static final String SCHEMA = CONFIG + ".schema";
    private static final String SOURCE = CONFIG + ".source";
    private static final String CTL = API + ".ctl";
    private static final String CTL_CLIENT = CTL + ".client";
    private static final String CONSOLE = CTL + ".console";
    private static final String ROLLOUT = CTL + ".rollout";
    private static final String DEMO = MAIN + ".demo";
    private static final String LOG = MAIN + ".log";
    private static final String NOTIFY = MAIN + ".notify";
    private static final String PLUGIN = CONFIG + ".plugin";
    private static final String HOST = API + ".host..";
    private static final String OPERATIONS = API + ".operations";
    private static final String REST = API + ".rest";
    private static final String REST_CLIENT = REST + ".client";
    private static final String METRICS = REST + ".metrics";
    private static final String HEALTH = OPERATIONS + ".health";
    private static final String BACKUP = OPERATIONS + ".backup";
    private static final String GENERATION = OPERATIONS + ".generation";
    private static final String PROVISIONING = OPERATIONS + ".provisioning";
    private static final String DISPATCH = OPERATIONS + ".dispatch";
    private static final String MAINTENANCE = OPERATIONS + ".maintenance";
    private static final String EVENTS = OPERATIONS + ".events";
    private static final String REPORT = OPERATIONS + ".report";
    private static final String POOLER = OPERATIONS + ".pooler";
    private static final String STATUS = REST + ".status";
    private static final String RUN = MAIN + ".run";

    private static final String SETUP = API + ".setup";
    private static final String CONNECT = SETUP + ".connect";

    /** For each package, the other packages of these modules that it may use. All may use the module host. */
    private static final Map<String, List<String>> MAY_USE = Map.ofEntries(
            // Packages of the module config.
            entry(SCHEMA, List.of()),
            entry(PLUGIN, List.of(SCHEMA)),
            entry(SOURCE, List.of(SCHEMA, PLUGIN)),
            entry(CONFIG, List.of(SCHEMA, SOURCE, PLUGIN)),
            // Packages of the modules in operations/.
            entry(PROVISIONING, List.of(CONFIG, SCHEMA, SOURCE, BACKUP, POOLER)),
            entry(DISPATCH, List.of()),
            entry(MAINTENANCE, List.of(DISPATCH, POOLER, CONFIG)),
            entry(BACKUP, List.of(MAINTENANCE, DISPATCH)),
            entry(GENERATION, List.of(DISPATCH, BACKUP)),
            entry(POOLER, List.of()),
            entry(REPORT, List.of(DISPATCH, SCHEMA, EVENTS, HEALTH)),
            entry(EVENTS, List.of(DISPATCH, SCHEMA)),
            entry(HEALTH, List.of(EVENTS, CONFIG, BACKUP, GENERATION, POOLER)),
            // Packages of the module rest-api.
            entry(STATUS, List.of(HEALTH)),
            entry(METRICS, List.of(STATUS, HEALTH, BACKUP)),
            entry(REST, List.of(EVENTS, CONFIG, STATUS, METRICS, HEALTH, DISPATCH, POOLER)),
            entry(REST_CLIENT, List.of(CONFIG, REST, STATUS)),
            // Packages of the modules ctl and setup.
            entry(CTL_CLIENT, List.of(CONFIG, SCHEMA)),
            entry(CONSOLE, List.of(CTL_CLIENT, SCHEMA, SOURCE)),
            entry(ROLLOUT, List.of(MAINTENANCE)),
            entry(
                    CTL,
                    List.of(CTL_CLIENT, CONSOLE, ROLLOUT, CONFIG, SCHEMA, SOURCE, MAINTENANCE, HEALTH, PROVISIONING)),
            entry(
                    SETUP,
                    List.of(GENERATION, PROVISIONING, BACKUP, POOLER, CONFIG, SCHEMA, SOURCE, CTL_CLIENT, CONSOLE)),
            entry(CONNECT, List.of(PROVISIONING, POOLER, CTL_CLIENT, CONSOLE)),
            // Packages of the module launcher/agent.
            entry(
                    RUN,
                    List.of(
                            EVENTS,
                            REPORT,
                            DISPATCH,
                            MAINTENANCE,
                            BACKUP,
                            GENERATION,
                            POOLER,
                            CONFIG,
                            SCHEMA,
                            SOURCE,
                            PLUGIN,
                            REST,
                            REST_CLIENT,
                            METRICS,
                            HEALTH)),
            entry(API, List.of(RUN, SCHEMA)),
            // Packages of the module launcher/bundle.
            entry(NOTIFY, List.of()),
            entry(LOG, List.of(CONFIG, REST)),
            entry(DEMO, List.of()),
            entry(
                    MAIN,
                    List.of(
                            CONFIG,
                            SCHEMA,
                            SOURCE,
                            PLUGIN,
                            REST_CLIENT,
                            RUN,
                            CTL,
                            DEMO,
                            LOG,
                            NOTIFY,
                            SETUP,
                            CONNECT,
                            PROVISIONING)));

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
                .that()
                .resideOutsideOfPackage(HOST)
                .should()
                .resideInAnyPackage(MAY_USE.keySet().toArray(String[]::new))
                .check(ALL);
    }

    @Test
    void eachPackageUsesOnlyTheListedPackages() {
        assertThat(MAY_USE).allSatisfy((user, used) -> classes()
                .that()
                .resideInAPackage(user)
                .should()
                .onlyDependOnClassesThat(
                        resideOutsideOfPackages(MAY_USE.keySet().toArray(String[]::new))
                                .or(resideInAnyPackage(Stream.concat(Stream.of(user), used.stream())
                                        .toArray(String[]::new))))
                .check(ALL));
    }

    @Test
    void packagesHaveNoCycles() {
        slices().matching("org.(**)").should().beFreeOfCycles().check(ALL);
    }

    /** Only the wiring, which defines the bindings, and Node, which creates the injector, may use Guice. */
    @Test
    void onlyTheWiringUsesGuice() {
        noClasses()
                .that()
                .haveNameNotMatching(RUN + "\\.(Wiring|OperationsWiring|Node)(\\$.*)?")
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
                .check(modulesOf(Jvm.class, LauncherConfig.class, Backups.class, RestApi.class, PgRegent.class));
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
                        .allMatch(resideInAnyPackage(
                                API,
                                "org.pgregent.jdbc",
                                "org.pgregent.admin",
                                "javax.sql",
                                "org.pgregent.dcs.spi",
                                "java..")));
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
