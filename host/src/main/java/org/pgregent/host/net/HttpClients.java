package org.pgregent.host.net;

import java.io.IOException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.concurrent.CompletableFuture;

/** The common settings of the JDK's HTTP client. */
public final class HttpClients {

    private HttpClients() {}

    /**
     * Returns a builder for a client that follows no redirect, which could take credentials elsewhere. It avoids HTTP/2, where all
     * requests share one connection that the JDK keeps using even if it is dead. It ignores the JVM's proxy, which
     * an application sets for its own requests.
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
                // send() wraps the failure in a less specific copy.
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
}
