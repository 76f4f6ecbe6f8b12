package org.pgregent.dcs.kubernetes;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.pgregent.dcs.testkit.FreePorts;

/**
 * An HTTP proxy in front of a real API server. It answers selected requests with errors that the server cannot be made
 * to produce.
 */
final class FaultInjectingProxy implements AutoCloseable {

    /**
     * An error response that the proxy returns for one request that matches {@code pattern}.
     *
     * @param forwarded whether the API server still receives and executes the request, so that only its response is
     *     lost
     */
    private record Fault(String pattern, int status, String body, boolean forwarded) {}

    record Call(String method, String path, String body, long nanos) {
        @Override
        public String toString() {
            return method + " " + path;
        }
    }

    final List<Call> calls = new CopyOnWriteArrayList<>();
    private final Queue<Fault> faults = new ConcurrentLinkedQueue<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final ApiServer upstream;
    private final HttpServer http =
            HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), FreePorts.take()), 0);

    FaultInjectingProxy(ApiServer upstream) throws IOException {
        this.upstream = upstream;
        http.setExecutor(threads);
        http.createContext("/", this::handle);
        http.start();
    }

    String url() {
        return "http://127.0.0.1:" + http.getAddress().getPort();
    }

    /** Returns the given status and body to the next request whose method and path match the pattern. */
    void respondOnce(String pattern, int status, String body) {
        faults.add(new Fault(pattern, status, body, false));
    }

    void keepFailing(String pattern, int status) {
        faults.addAll(Collections.nCopies(1000, new Fault(pattern, status, "{}", false)));
    }

    void dropResponse(String pattern) {
        faults.add(new Fault(pattern, 504, "{}", true));
    }

    /** Removes all pending faults and returns whether there were any. */
    boolean clearFaults() {
        return faults.removeIf(fault -> true);
    }

    List<Call> calls(String pattern) {
        return calls.stream().filter(call -> call.toString().matches(pattern)).toList();
    }

    HttpResponse<InputStream> deliver(Call call) throws IOException, InterruptedException {
        return upstream.send(call.method(), call.path(), call.body(), HttpResponse.BodyHandlers.ofInputStream());
    }

    private void handle(HttpExchange exchange) throws IOException {
        try (exchange) {
            Call call = new Call(
                    exchange.getRequestMethod(),
                    exchange.getRequestURI().toString(),
                    new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8),
                    System.nanoTime());
            calls.add(call);
            Fault fault = faults.stream()
                    .filter(each -> call.toString().matches(each.pattern()))
                    .findFirst()
                    .orElse(null);
            if (fault == null || !faults.remove(fault)) {
                copyResponse(deliver(call), exchange);
                return;
            }
            if (fault.forwarded()) {
                deliver(call).body().close();
            }
            if (fault.status() == 429) {
                exchange.getResponseHeaders().add("Retry-After", "1");
            }
            exchange.sendResponseHeaders(fault.status(), 0);
            exchange.getResponseBody().write(fault.body().getBytes(StandardCharsets.UTF_8));
        } catch (InterruptedException closed) {
            Thread.currentThread().interrupt();
        }
    }

    private static void copyResponse(HttpResponse<InputStream> response, HttpExchange exchange) throws IOException {
        exchange.sendResponseHeaders(response.statusCode(), 0);
        byte[] buffer = new byte[16_384];
        try (InputStream in = response.body()) {
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                exchange.getResponseBody().write(buffer, 0, n);
                exchange.getResponseBody().flush();
            }
        }
    }

    @Override
    public void close() {
        http.stop(0);
        threads.shutdownNow();
    }
}
