package org.pgregent.pg;

import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideOutsideOfPackage;
import static com.tngtech.archunit.lang.conditions.ArchConditions.onlyDependOnClassesThat;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.Architectures.layeredArchitecture;

import com.tngtech.archunit.core.importer.ClassFileImporter;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

/** Checks the package dependencies of the adapter, which may use only the port and model packages of ha-core. */
class ArchitectureTest {

    @Test
    void freeSpaceIsMeasuredWithoutTheMountTable() {
        noClasses()
                .should()
                .callMethod(Files.class, "getFileStore", Path.class)
                .because("it fails in a chroot; use DiskSpace")
                .check(new ClassFileImporter().importPath("target/classes"));
    }

    @Test
    void theAdapterDependsOnlyOnPortsModelAndHost() {
        classes()
                .should(onlyDependOnClassesThat(resideOutsideOfPackage("org.pgregent..")
                        .or(resideInAnyPackage(
                                "org.pgregent.pg..",
                                "org.pgregent.core.port..",
                                "org.pgregent.core.model..",
                                "org.pgregent.host.."))))
                .check(new ClassFileImporter().importPath("target/classes"));
    }

    @Test
    void eachPackageDependsOnlyOnLowerLayers() {
        layeredArchitecture()
                .consideringOnlyDependenciesInLayers()
                .layer("ports")
                .definedBy("org.pgregent.pg")
                .layer("copy")
                .definedBy("org.pgregent.pg.copy")
                .layer("observe")
                .definedBy("org.pgregent.pg.observe")
                .layer("replication")
                .definedBy("org.pgregent.pg.replication")
                .layer("state")
                .definedBy("org.pgregent.pg.state")
                .layer("sql")
                .definedBy("org.pgregent.pg.sql")
                .layer("config")
                .definedBy("org.pgregent.pg.config")
                .layer("process")
                .definedBy("org.pgregent.pg.process")
                .whereLayer("ports")
                .mayNotBeAccessedByAnyLayer()
                .whereLayer("copy")
                .mayOnlyBeAccessedByLayers("ports")
                .whereLayer("observe")
                .mayOnlyBeAccessedByLayers("ports", "copy")
                .whereLayer("state")
                .mayOnlyBeAccessedByLayers("ports")
                .whereLayer("replication")
                .mayOnlyBeAccessedByLayers("ports", "copy", "observe")
                .whereLayer("sql")
                .mayOnlyBeAccessedByLayers("ports", "copy", "observe", "replication")
                .whereLayer("config")
                .mayOnlyBeAccessedByLayers("ports", "copy", "observe", "replication", "sql")
                .check(new ClassFileImporter().importPath("target/classes"));
    }
}
