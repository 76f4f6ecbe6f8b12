package org.pgregent.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.URI;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class JdbcUrlTest {

    @Test
    void oneCaServesTheAgentsAndTheServersAndOtherParametersArePassedOn() throws SQLException {
        Properties properties = new Properties();
        properties.putAll(Map.of("user", "ignored", "password", "secret"));
        JdbcUrl url = JdbcUrl.parse(
                "jdbc:pgregent://db1,[::1]:9/my%20app?sslrootcert=ca.crt&user=app"
                        + "&targetServerType=secondary&maxLagBytes=5&options=-c%20a=b",
                properties);

        assertThat(url.agents().uris())
                .containsExactly(URI.create("https://db1:8008/"), URI.create("https://[::1]:9/"));
        assertThat(url.route())
                .isEqualTo(new Route(
                        "my app",
                        Map.of("user", "app", "password", "secret", "sslrootcert", "ca.crt", "options", "-c a=b"),
                        Route.Target.SECONDARY,
                        5,
                        List.of()));
        assertThat(url.toString()).doesNotContain("secret");
    }

    @ParameterizedTest
    @CsvSource({"ssl,https", "ssl=true,https", "ssl=TRUE,https", "sslmode=Verify-Full,https", "ssl=false,http"})
    void theAgentsUseTlsWheneverThePostgresDriverVerifies(String parameter, String scheme) throws SQLException {
        JdbcUrl url = JdbcUrl.parse("jdbc:pgregent://db1/app?" + parameter, new Properties());
        assertThat(url.agents().uris().get(0)).hasScheme(scheme);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            jdbc:pgregent:app?password=secret                     | must have the form
            jdbc:pgregent://app:secret@db1/app                    | pass credentials as the parameters
            jdbc:pgregent://db1/app?password=secret%              | write % as %25
            jdbc:pgregent://db1/app?service=app                   | service is not supported
            jdbc:pgregent://db_1/app                              | use the IP address
            jdbc:pgregent://db1/app?targetServerType=any          | [preferSecondary, primary, secondary]
            jdbc:pgregent://127.0.0.1:1/?loginTimeout=1&ssl=on    | ssl is 'on', but must be one of [false, true]
            jdbc:pgregent://127.0.0.1:1/?loginTimeout=1&sslmode=1 | verify-ca, verify-full]
            jdbc:pgregent://db1/app?ssl=true;password=secret      | ssl is 'true;password=...'
            jdbc:pgregent://db1/app?maxLagBytes=1MB               | whole number
            jdbc:pgregent://db1/app?sslrootcert=/missing/ca.crt   | cannot read sslrootcert /missing/ca.crt
            jdbc:pgregent://127.0.0.1:1/app?loginTimeout=2        | that the agent is running
            """)
    void anErrorNamesItsRemedyButNoPassword(String url, String remedy) {
        assertThatThrownBy(() -> DriverManager.getConnection(url))
                .isInstanceOf(SQLException.class)
                .hasMessageContaining(remedy)
                .hasMessageNotContaining("secret");
    }
}
