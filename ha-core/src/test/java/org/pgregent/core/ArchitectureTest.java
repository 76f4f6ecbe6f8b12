package org.pgregent.core;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideOutsideOfPackage;
import static com.tngtech.archunit.lang.conditions.ArchConditions.never;
import static com.tngtech.archunit.lang.conditions.ArchConditions.onlyDependOnClassesThat;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.AccessTarget;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.lang.ArchRule;
import com.tngtech.archunit.lang.conditions.ArchConditions;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.pgregent.core.rules.RuleBook;

/** Checks the dependencies between the packages of this module. To allow a new dependency, add it here first. */
class ArchitectureTest {

    private static final JavaClasses MODULE = new ClassFileImporter()
            .importUrl(RuleBook.class.getProtectionDomain().getCodeSource().getLocation());

    private static final String MODEL = "org.pgregent.core.model..";
    private static final String DECIDE = "org.pgregent.core.decide..";
    private static final String STOP = "org.pgregent.core.stop..";
    private static final String SYNC = "org.pgregent.core.sync..";
    private static final String GENERATION = "org.pgregent.core.generation..";
    private static final String RACE = "org.pgregent.core.race..";
    private static final String RULES = "org.pgregent.core.rules..";
    private static final String AGENT = "org.pgregent.core.agent..";
    private static final String CLUSTER = "org.pgregent.core.cluster..";
    private static final String PORT = "org.pgregent.core.port..";
    private static final String DCS_SPI = "org.pgregent.dcs.spi..";

    /** The packages that decision logic may use: value types only, without I/O, threads, locks or clocks. */
    private static final Set<String> VALUE_PACKAGES = Set.of(
            "java.lang",
            "java.lang.annotation",
            "java.lang.invoke",
            "java.lang.runtime",
            "java.math",
            "java.nio.charset",
            "java.text",
            "java.time",
            "java.time.format",
            "java.time.temporal",
            "java.util",
            "java.util.function",
            "java.util.regex",
            "java.util.stream",
            "org.jspecify.annotations");

    /** Classes of java.net that decision logic may also use, because they only parse and build URIs. */
    private static final Set<String> OTHER_VALUE_CLASSES = Set.of("java.net.URI", "java.net.URISyntaxException");

    private static final Set<String> FORBIDDEN_CLASSES = Set.of(
            "java.lang.ClassLoader",
            "java.lang.InheritableThreadLocal",
            "java.lang.Process",
            "java.lang.ProcessBuilder",
            "java.lang.ProcessHandle",
            "java.lang.Runtime",
            "java.lang.Thread",
            "java.lang.ThreadGroup",
            "java.lang.ThreadLocal",
            "java.time.Clock",
            "java.time.InstantSource",
            "java.util.Calendar",
            "java.util.Date",
            "java.util.GregorianCalendar",
            "java.util.Random",
            "java.util.Scanner",
            "java.util.ServiceLoader",
            "java.util.SplittableRandom",
            "java.util.Timer",
            "java.util.TimerTask");

    private static final Set<String> ALLOWED_SYSTEM_METHODS = Set.of("arraycopy", "identityHashCode", "lineSeparator");

    private static final Set<String> MONITOR_METHODS = Set.of("wait", "notify", "notifyAll");

    @Test
    void decisionLogicUsesOnlyValueTypes() {
        check(classes()
                .that(resideInAnyPackage(MODEL, STOP, DECIDE, RACE, SYNC, GENERATION, RULES))
                .should(onlyDependOnClassesThat(
                        isAValue().or(resideInAnyPackage(MODEL, STOP, DECIDE, RACE, SYNC, GENERATION, RULES)))));
    }

    @Test
    void decisionLogicUsesNoClockRandomnessOrThreads() {
        check(classes()
                .that(resideInAnyPackage(MODEL, STOP, DECIDE, RACE, SYNC, GENERATION, RULES))
                .should(never(ArchConditions.accessTargetWhere(accessesClockRandomnessOrThreads()))));
    }

    @Test
    void theModelDependsOnNoOtherPackage() {
        assertDependsOnlyOn(MODEL, MODEL);
    }

    @Test
    void thePlannedStopDependsOnlyOnTheModel() {
        assertDependsOnlyOn(STOP, STOP, MODEL);
    }

    @Test
    void theDeciderDoesNotDependOnTheRules() {
        assertDependsOnlyOn(DECIDE, DECIDE, STOP, MODEL);
    }

    @Test
    void leaderElectionDependsOnlyOnDecideAndModel() {
        assertDependsOnlyOn(RACE, RACE, DECIDE, STOP, MODEL);
    }

    @Test
    void synchronousReplicationDependsOnlyOnDecideAndModel() {
        assertDependsOnlyOn(SYNC, SYNC, DECIDE, STOP, MODEL);
    }

    @Test
    void rulesDependOnlyOnDecisionLogicAndModel() {
        assertDependsOnlyOn(RULES, RULES, RACE, SYNC, GENERATION, DECIDE, STOP, MODEL);
    }

    @Test
    void portsDependOnlyOnTheModel() {
        assertDependsOnlyOn(PORT, PORT, MODEL);
    }

    @Test
    void theClusterPackageDependsOnNeitherAgentNorRules() {
        assertDependsOnlyOn(CLUSTER, CLUSTER, PORT, DECIDE, STOP, MODEL, DCS_SPI);
    }

    @Test
    void theAgentDependsOnNoOtherModuleThanTheDcsSpi() {
        assertDependsOnlyOn(AGENT, AGENT, CLUSTER, PORT, RULES, DECIDE, STOP, MODEL, DCS_SPI);
    }

    @Test
    void everyClassIsInAKnownPackage() {
        check(classes()
                .should(ArchConditions.be(
                        resideInAnyPackage(MODEL, STOP, DECIDE, RACE, SYNC, GENERATION, RULES, AGENT, CLUSTER, PORT))));
    }

    @Test
    void packagesHaveNoCycles() {
        check(slices().matching("org.pgregent.core.(*)..").should().beFreeOfCycles());
    }

    @Test
    void onlyDesignatedClassesAccessTheDcs() {
        check(noClasses()
                .that(describe(
                        "are none of ClusterReader, MemberWriter," + " LeaseKeeper, ActionExecutor, GenerationWriter",
                        type -> !type.getName()
                                .matches("org\\.pgregent\\.core\\.(agent|cluster)\\."
                                        + "(ClusterReader|MemberWriter|LeaseKeeper"
                                        + "|ActionExecutor|GenerationWriter)(\\$.*)?")))
                .should(ArchConditions.accessTargetWhere(accessesTheDcs())));
    }

    /** That class refuses while PostgreSQL may become writable. */
    @Test
    void onlySituationReleasesTheLeaderKey() {
        check(noClasses()
                .that(describe(
                        "are not Situation", type -> !type.getSimpleName().equals("Situation")))
                .should(ArchConditions.callConstructorWhere(describe(
                        "the leader key is released",
                        call -> call.getTargetOwner().getName().contains("Action$Release")))));
    }

    @Test
    void onlyTheClusterPackageUsesJackson() {
        check(noClasses()
                .that(resideOutsideOfPackage(CLUSTER))
                .should(ArchConditions.dependOnClassesThat(resideInAnyPackage("com.fasterxml.jackson.."))));
    }

    private static void assertDependsOnlyOn(String user, String... used) {
        check(classes()
                .that(resideInAnyPackage(user))
                .should(onlyDependOnClassesThat(
                        resideOutsideOfPackage("org.pgregent..").or(resideInAnyPackage(used)))));
    }

    /** Checks the rule, and fails if it matches no class, which happens if a package was renamed or not found. */
    private static void check(ArchRule rule) {
        rule.allowEmptyShould(false).check(MODULE);
    }

    private static DescribedPredicate<JavaClass> isAValue() {
        return describe("are values", type -> {
            JavaClass base = type.getBaseComponentType();
            return base.isPrimitive()
                    || OTHER_VALUE_CLASSES.contains(base.getName())
                    || (VALUE_PACKAGES.contains(base.getPackageName()) && !FORBIDDEN_CLASSES.contains(outermost(base)));
        });
    }

    private static String outermost(JavaClass type) {
        int dollar = type.getName().indexOf('$');
        return dollar < 0 ? type.getName() : type.getName().substring(0, dollar);
    }

    private static DescribedPredicate<JavaAccess<?>> accessesClockRandomnessOrThreads() {
        return describe("the target uses the clock, randomness, threads or process state", access -> {
            AccessTarget target = access.getTarget();
            String owner = target.getOwner().getName();
            String name = target.getName();
            return (owner.equals("java.lang.System") && !ALLOWED_SYSTEM_METHODS.contains(name))
                    || (owner.startsWith("java.time.") && (name.equals("now") || name.equals("systemDefault")))
                    || (owner.equals("java.lang.Math") && name.equals("random"))
                    || (owner.equals("java.util.UUID") && name.equals("randomUUID"))
                    || (owner.equals("java.util.Collections") && name.equals("shuffle"))
                    || (owner.equals("java.lang.Object") && MONITOR_METHODS.contains(name))
                    || name.equals("parallelStream");
        });
    }

    private static DescribedPredicate<JavaAccess<?>> accessesTheDcs() {
        Set<String> calls = Set.of("readAll", "put", "delete", "grant", "renew", "renewAndRead", "revoke");
        return describe(
                "the DCS is read or written",
                access -> access.getTargetOwner().getName().equals("org.pgregent.dcs.spi.Dcs")
                        && calls.contains(access.getTarget().getName()));
    }
}
