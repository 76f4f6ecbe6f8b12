package org.pgregent.host.net;

import java.io.IOException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpTimeoutException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The common settings of the JDK's HTTP client. */
public final class HttpClients {

    private HttpClients() {}

    /**
     * Returns a builder for a client that follows no redirect, which could take credentials elsewhere. It avoids
     * HTTP/2, where all requests share one connection that the JDK keeps using even if it is dead. It ignores the JVM's
     * proxy, which an application sets for its own requests.
     */
    public static HttpClient.Builder builder() {
        return HttpClient.newBuilder()
                .version(HttpClient.Version.HTTP_1_1)
                .followRedirects(HttpClient.Redirect.NEVER)
                .proxy(HttpClient.Builder.NO_PROXY);
    }

    /**
     * Replaces {@link HttpClient#sendAsync}, which completes its future in the common pool even if the client has its
     * own executor. Canceling the future aborts the request.
     */
    public static <T> CompletableFuture<HttpResponse<T>> sendAsync(
            HttpClient client, HttpRequest request, HttpResponse.BodyHandler<T> handler) {
        CompletableFuture<HttpResponse<T>> response = new CompletableFuture<>();
        Thread sender = OwnThreads.start("http-request", () -> {
            try {
                response.complete(client.send(request, handler));
            } catch (IOException e) {
                // Report the cause, because send() wraps the original exception in a less specific one.
                response.completeExceptionally(e.getCause() == null ? e : e.getCause());
            } catch (InterruptedException | RuntimeException e) {
                response.completeExceptionally(e);
            }
        });
        response.whenComplete((result, failure) -> {
            if (response.isCancelled()) {
                sender.interrupt();
            }
        });
        return response;
    }

    /** Sends a request, and limits the size of the response and the time that its body may take. */
    public static HttpResponse<String> send(
            HttpClient client, HttpRequest.Builder request, int maxBytes, Duration timeout)
            throws IOException, InterruptedException {
        CompletableFuture<HttpResponse<String>> sent =
                sendAsync(client, request.timeout(timeout).build(), head -> new BoundedBodySubscriber(maxBytes));
        try {
            // Wait longer than the request's own timeout, whose exception says whether a connection was made.
            return sent.get(timeout.plusSeconds(3).toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException e) {
            throw e.getCause() instanceof IOException failure ? failure : new IOException(e.getCause());
        } catch (TimeoutException e) {
            throw new HttpTimeoutException("the response is not complete after " + timeout.toSeconds() + " s");
        } finally {
            sent.cancel(true);
        }
    }
}
