package org.pgregent.config.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.pgregent.config.schema.ConfigException;

class ProviderCatalogTest {

    @Test
    void findsAProviderByItsSection() throws ConfigException {
        ProviderCatalog catalog =
                ProviderCatalog.of(List.of(new StubProvider("zookeeper"), new StubProvider("consul")));

        assertThat(catalog.sections()).containsExactly("consul", "zookeeper");
        assertThat(catalog.forSection("zookeeper")).isPresent();
        assertThat(catalog.forSection("etcd")).isEmpty();
    }

    @Test
    void failsWithoutAnyProvider() {
        assertThatThrownBy(() -> ProviderCatalog.of(List.of()))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("no DCS provider was found on the class path");
    }

    @Test
    void rejectsDuplicateNamesAndListsTheProviders() {
        assertThatThrownBy(() -> ProviderCatalog.of(
                        List.of(new StubProvider("etcd"), new StubProvider("etcd"), new StubProvider("consul"))))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("two DCS providers have the name etcd")
                .hasMessageContaining("consul (" + StubProvider.class.getName() + " from the class path)");
    }
}
