package org.pgregent.it.benchmark;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.pgregent.it.ClusterHarness;
import org.pgregent.jdbc.SwitchoverGate;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** Measures what the driver and the gate add to a {@code SELECT 1} through HikariCP. Run by {@code bin/bench jdbc}. */
final class JdbcBenchmark {

    private static final int ROUNDS = 300;
    private static final int QUERIES = 1000;

    private JdbcBenchmark() {}

    /** The two take turns, so that both see the same disturbances. */
    public static void main(String[] args) throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("jdbc-cost", 1, new LocalCluster.Timers(30, 10, 10))
                .started()) {
            DemoNode node = harness.leader();
            String login =
                    "/postgres?user=postgres&password=" + harness.cluster().password();
            try (HikariDataSource plain = pool("jdbc:postgresql://" + node.at(node.postgresPort()) + login);
                    SwitchoverGate gate =
                            new SwitchoverGate(pool("jdbc:pgregent://" + node.at(node.restPort()) + login))) {
                double[][] micros = new double[3][ROUNDS];
                for (int round = -ROUNDS / 3; round < ROUNDS; round++) {
                    int at = Math.max(0, round);
                    micros[0][at] = micros(plain);
                    micros[1][at] = micros(gate);
                    micros[2][at] = micros[1][at] / micros[0][at];
                }
                Stream.of(micros).forEach(Arrays::sort);
                System.out.printf(
                        "pgjdbc: %.1f µs; pgregent with the gate: %.1f µs;"
                                + " median ratio %.3f (quartiles %.3f and %.3f)%n",
                        micros[0][ROUNDS / 2],
                        micros[1][ROUNDS / 2],
                        micros[2][ROUNDS / 2],
                        micros[2][ROUNDS / 4],
                        micros[2][3 * ROUNDS / 4]);
            }
        }
    }

    private static HikariDataSource pool(String url) {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl(url);
        return pool;
    }

    private static double micros(DataSource source) throws SQLException {
        long start = System.nanoTime();
        for (int i = 0; i < QUERIES; i++) {
            try (Connection connection = source.getConnection();
                    PreparedStatement select = connection.prepareStatement("SELECT 1");
                    ResultSet row = select.executeQuery()) {
                if (!row.next() || row.getInt(1) != 1) {
                    throw new SQLException("wrong result");
                }
            }
        }
        return (System.nanoTime() - start) / 1e3 / QUERIES;
    }
}
