package org.pgregent.dcs.etcd;

import io.etcd.jetcd.Client;
import io.etcd.jetcd.common.exception.ErrorCode;
import io.etcd.jetcd.common.exception.EtcdException;
import io.grpc.Attributes;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ClientStreamTracer;
import io.grpc.Context;
import io.grpc.ForwardingClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsIndeterminateException;

/**
 * One request to one etcd server. It adds what jetcd's calls lack: a deadline, cancellation, and a record of whether
 * the request was sent. The gRPC context carries this object from the calling thread to jetcd's channel.
 */
final class Attempt {

    private static final Context.Key<Attempt> CURRENT = Context.key("pgregent-attempt");
    private static final String AUTH = "etcdserverpb.Auth";

    /** Applies the current attempt's deadline to a gRPC call. Every jetcd client must have this interceptor. */
    static final ClientInterceptor INTERCEPTOR = new ClientInterceptor() {
        @Override
        public <Q, A> ClientCall<Q, A> interceptCall(MethodDescriptor<Q, A> method, CallOptions options, Channel next) {
            Attempt attempt = CURRENT.get();
            // Watches run outside of an attempt and get no deadline.
            return attempt == null
                    ? next.newCall(method, options)
                    : new SingleMessage<>(next.newCall(method, attempt.limit(method, options)));
        }
    };

    /** jetcd's keepAliveOnce sends its request a second time when it closes the stream, and ignores the response. */
    private static final class SingleMessage<Q, A> extends ForwardingClientCall.SimpleForwardingClientCall<Q, A> {

        private final AtomicBoolean first = new AtomicBoolean(true);

        SingleMessage(ClientCall<Q, A> call) {
            super(call);
        }

        @Override
        public void sendMessage(Q message) {
            if (first.getAndSet(false)) {
                super.sendMessage(message);
            }
        }
    }

    private final DcsDeadline deadline;
    private volatile boolean connected;
    private volatile boolean sent;
    private volatile boolean sentLate;

    Attempt(DcsDeadline deadline) {
        this.deadline = deadline;
    }

    /**
     * Whether most of the call's time was used up before the request was sent, so that a timeout says little about the
     * server.
     */
    boolean wasSentLate() {
        return sentLate;
    }

    private CallOptions limit(MethodDescriptor<?, ?> method, CallOptions options) {
        // jetcd may fetch an authentication token first; that call does not count as sending the request.
        return options.withDeadlineAfter(Math.max(0, deadline.leftNanos()), TimeUnit.NANOSECONDS)
                .withStreamTracerFactory(new Sending(!AUTH.equals(method.getServiceName())));
    }

    /** Records that gRPC has created a stream, which it does just before writing to an established connection. */
    private final class Sending extends ClientStreamTracer.Factory {

        private final boolean isRequest;

        Sending(boolean isRequest) {
            this.isRequest = isRequest;
        }

        @Override
        public ClientStreamTracer newClientStreamTracer(ClientStreamTracer.StreamInfo info, Metadata headers) {
            return new ClientStreamTracer() {
                @Override
                public void streamCreated(Attributes transport, Metadata sentHeaders) {
                    connected = true;
                    if (isRequest) {
                        sentLate = deadline.leftNanos() < deadline.timeout().toNanos() / 2;
                        sent = true;
                    }
                }
            };
        }
    }

    /**
     * Sends the request and waits for the response until the deadline. If there is no connection after
     * {@code connectNanos}, the attempt fails early, so that the caller has time to try another server. Authentication
     * is not limited in that way: it needs a Raft commit, so it is slow on all servers when their disks are.
     */
    <T> T run(Client client, Function<Client, CompletableFuture<T>> request, long connectNanos)
            throws AttemptFailedException, DcsIndeterminateException {
        Context.CancellableContext context =
                Context.current().withValue(CURRENT, this).withCancellation();
        CompletableFuture<T> answer;
        Context before = context.attach();
        try {
            answer = request.apply(client);
        } catch (RuntimeException e) {
            throw new AttemptFailedException(Status.UNAVAILABLE.withDescription("the etcd client is closed"), e, sent);
        } finally {
            context.detach(before);
        }
        try {
            return await(answer, connectNanos);
        } catch (InterruptedException e) {
            throw DcsDeadline.interrupted(e, "etcd");
        } catch (TimeoutException e) {
            // Cancel before reading "sent", or the request could still be sent afterwards.
            context.cancel(e);
            throw new AttemptFailedException(
                    Status.DEADLINE_EXCEEDED.withDescription(connected ? "no answer" : "no connection"), e, sent);
        } catch (ExecutionException e) {
            Throwable cause = e.getCause() == null ? e : e.getCause();
            throw new AttemptFailedException(statusOf(cause), cause, sent);
        } finally {
            context.cancel(null);
        }
    }

    private <T> T await(CompletableFuture<T> answer, long connectNanos)
            throws InterruptedException, ExecutionException, TimeoutException {
        try {
            return answer.get(Math.max(0, Math.min(connectNanos, deadline.leftNanos())), TimeUnit.NANOSECONDS);
        } catch (TimeoutException e) {
            if (!connected || deadline.isOver()) {
                throw e;
            }
            return answer.get(Math.max(0, deadline.leftNanos()), TimeUnit.NANOSECONDS);
        }
    }

    private static Status statusOf(Throwable failure) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            // An EtcdException without a cause carries no gRPC status, so map its error code.
            if (cause instanceof EtcdException etcdError && etcdError.getCause() == null) {
                Status.Code code =
                        etcdError.getErrorCode() == ErrorCode.NOT_FOUND ? Status.Code.NOT_FOUND : Status.Code.UNKNOWN;
                return code.toStatus().withDescription(etcdError.getMessage());
            }
        }
        return Status.fromThrowable(failure);
    }
}
