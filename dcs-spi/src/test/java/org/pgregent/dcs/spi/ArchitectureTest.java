package org.pgregent.dcs.spi;

import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.lang.conditions.ArchConditions.onlyDependOnClassesThat;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;

import com.tngtech.archunit.core.importer.ClassFileImporter;
import org.junit.jupiter.api.Test;

/** Checks that the SPI depends only on {@code java.base}, so that it adds no dependencies to a DCS plug-in. */
class ArchitectureTest {

    @Test
    void theSpiDependsOnlyOnJavaBase() {
        classes()
                .should(onlyDependOnClassesThat(resideInAnyPackage(
                        "", // The empty package name matches primitive types and their arrays.
                        "java.io",
                        "java.lang..",
                        "java.net",
                        "java.nio..",
                        "java.security..",
                        "java.time..",
                        "java.util..",
                        "org.jspecify.annotations",
                        "org.pgregent.dcs.spi..")))
                .check(new ClassFileImporter().importPath("target/classes"));
    }
}
