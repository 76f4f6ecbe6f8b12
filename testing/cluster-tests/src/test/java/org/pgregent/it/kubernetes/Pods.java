package org.pgregent.it.kubernetes;

import java.io.IOException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** The three pods of an example cluster. */
public record Pods(KubernetesNode node, String scope, String password) {

    public static Pods of(KubernetesNode node, String scope) throws IOException, InterruptedException {
        return new Pods(
                node, scope, node.run("kubectl get secret " + scope + " -o jsonpath={.data.superuser} | base64 -d"));
    }

    public String service() throws IOException, InterruptedException {
        return node.run("kubectl get service " + scope + " -o jsonpath={.spec.clusterIP}");
    }

    /** Returns the IP addresses by pod name, omitting pods that have no address. */
    public Map<String, String> addresses() throws IOException, InterruptedException {
        return node.run("kubectl get pods -l cluster-name=" + scope
                        + " -o jsonpath='{range .items[?(@.status.podIP)]}{.metadata.name}"
                        + " {.status.podIP}{\"\\n\"}{end}'")
                .lines()
                .map(line -> line.split(" ", 2))
                .collect(Collectors.toMap(fields -> fields[0], fields -> fields[1]));
    }

    public String primary() throws IOException, InterruptedException, SQLException {
        return findPrimary().getKey();
    }

    private Map.Entry<String, String> findPrimary() throws IOException, InterruptedException, SQLException {
        for (Map.Entry<String, String> pod : addresses().entrySet()) {
            if (queryColumn(pod.getValue(), "select pg_is_in_recovery()").contains("f")) {
                return pod;
            }
        }
        throw new IOException("no pod is primary");
    }

    /** Runs the query on the primary and returns the first column. */
    public List<String> sql(String query) throws IOException, InterruptedException, SQLException {
        return queryColumn(findPrimary().getValue(), query);
    }

    int timeline() throws IOException, InterruptedException, SQLException {
        return Integer.parseInt(
                sql("select left(pg_walfile_name(pg_current_wal_lsn()), 8)").get(0), 16);
    }

    /** Waits until all pods are ready, both standbys are streaming, and the DCS lists one of them as synchronous. */
    public void awaitHealthy() throws IOException, InterruptedException {
        awaitStreaming();
        node.await(
                "a synchronous standby",
                () -> sql("select sync_state from pg_stat_replication").contains("sync")
                        && node.run("curl -sm 5 --noproxy '*' " + findPrimary().getValue() + ":8008/cluster")
                                .contains("sync_standby"));
    }

    public void awaitStreaming() throws IOException, InterruptedException {
        node.await(
                "three healthy pods",
                () -> node.run("kubectl get pods -l cluster-name=" + scope + " | grep -c '1/1 *Running'")
                                .equals("3")
                        && sql("select state from pg_stat_replication").equals(List.of("streaming", "streaming")));
    }

    Connection connect(String address) throws SQLException {
        return DriverManager.getConnection(
                "jdbc:postgresql://" + address + "/postgres?sslmode=disable&connectTimeout=1&socketTimeout=15",
                "postgres",
                password);
    }

    private List<String> queryColumn(String address, String query) throws SQLException {
        List<String> column = new ArrayList<>();
        try (Connection connection = connect(address);
                Statement statement = connection.createStatement()) {
            if (statement.execute(query)) {
                ResultSet rows = statement.getResultSet();
                while (rows.next()) {
                    column.add(rows.getString(1));
                }
            }
        }
        return column;
    }
}
