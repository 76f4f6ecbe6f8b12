package org.pgregent.bundle.kubernetes;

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

/** The three pods of one of the examples. */
record Pods(KubernetesNode node, String scope, String password) {

    static Pods of(KubernetesNode node, String scope) throws IOException, InterruptedException {
        return new Pods(
                node, scope, node.run("kubectl get secret " + scope + " -o jsonpath={.data.superuser} | base64 -d"));
    }

    String service() throws IOException, InterruptedException {
        return node.run("kubectl get service " + scope + " -o jsonpath={.spec.clusterIP}");
    }

    /** By the names of the pods that have one. */
    Map<String, String> addresses() throws IOException, InterruptedException {
        return node.run(
                        "kubectl get pods -l cluster-name=" + scope
                                + " -o jsonpath='{range .items[?(@.status.podIP)]}{.metadata.name} {.status.podIP}{\"\\n\"}{end}'")
                .lines()
                .map(line -> line.split(" ", 2))
                .collect(Collectors.toMap(words -> words[0], words -> words[1]));
    }

    String primary() throws IOException, InterruptedException, SQLException {
        return ofThePrimary().getKey();
    }

    private Map.Entry<String, String> ofThePrimary() throws IOException, InterruptedException, SQLException {
        for (Map.Entry<String, String> pod : addresses().entrySet()) {
            if (ask(pod.getValue(), "select pg_is_in_recovery()").contains("f")) {
                return pod;
            }
        }
        throw new IOException("no pod is primary");
    }

    /** Runs it on the primary, and returns the first column. */
    List<String> sql(String query) throws IOException, InterruptedException, SQLException {
        return ask(ofThePrimary().getValue(), query);
    }

    int timeline() throws IOException, InterruptedException, SQLException {
        return Integer.parseInt(
                sql("select left(pg_walfile_name(pg_current_wal_lsn()), 8)").get(0), 16);
    }

    /** Waits until all pods are ready, both replicas stream, and the store names one as synchronous. */
    void awaitHealthy() throws IOException, InterruptedException {
        awaitStreaming();
        node.await(
                "a synchronous standby",
                () -> sql("select sync_state from pg_stat_replication").contains("sync")
                        && node.run("curl -sm 5 --noproxy '*' " + ofThePrimary().getValue() + ":8008/cluster")
                                .contains("sync_standby"));
    }

    void awaitStreaming() throws IOException, InterruptedException {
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

    private List<String> ask(String address, String query) throws SQLException {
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
