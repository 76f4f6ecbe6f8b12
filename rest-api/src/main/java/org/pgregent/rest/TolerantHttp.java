package org.pgregent.rest;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.eclipse.jetty.http.ComplianceViolation;
import org.eclipse.jetty.http.HostPortHttpField;
import org.eclipse.jetty.http.HttpCompliance;
import org.eclipse.jetty.http.HttpException;
import org.eclipse.jetty.http.HttpField;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.http.HttpParser;
import org.eclipse.jetty.http.HttpVersion;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.server.Connector;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.server.HttpConnectionFactory;
import org.eclipse.jetty.server.internal.HttpConnection;

/**
 * Accepts HTTP/1.1 requests without a Host header, which Jetty rejects and has no option to allow. Hand-written load
 * balancer health checks often omit the header, and a rejection would make the node appear down.
 *
 * <p>This class extends Jetty's internal HttpConnection, because the parser rejects the request before any public hook
 * runs. TransportTest detects a Jetty upgrade that breaks it.
 */
final class TolerantHttp extends HttpConnectionFactory {

    TolerantHttp(HttpConfiguration config) {
        super(config);
    }

    @Override
    public Connection newConnection(Connector connector, EndPoint endPoint) {
        HttpConnection connection = new HttpConnection(getHttpConfiguration(), connector, endPoint) {
            @Override
            protected HttpParser newHttpParser(HttpCompliance compliance) {
                HttpParser standard = super.newHttpParser(compliance);
                HttpParser.RequestHandler requests = (HttpParser.RequestHandler) standard.getHandler();
                return new Parser(new NamedHost(requests), getHttpConfiguration(), compliance);
            }
        };
        return configure(connection, connector, endPoint);
    }

    /** Replaces an empty Host header with "localhost", and makes the path absolute. */
    private record NamedHost(HttpParser.RequestHandler next) implements HttpParser.RequestHandler {

        @Override
        public void startRequest(String method, String uri, HttpVersion version) {
            // With the widely copied "option httpchk OPTIONS/master", HAProxy sends that word as the path.
            boolean relative = !uri.startsWith("/") && !uri.equals("*") && !uri.contains("://");
            next.startRequest(method, relative ? "/" + uri : uri, version);
        }

        @Override
        public void parsedHeader(HttpField field) {
            boolean blank = field.getHeader() == HttpHeader.HOST
                    && (field.getValue() == null || field.getValue().isBlank());
            next.parsedHeader(blank ? new HostPortHttpField("localhost") : field);
        }

        @Override
        public void messageBegin() {
            next.messageBegin();
        }

        @Override
        public boolean headerComplete() {
            return next.headerComplete();
        }

        @Override
        public boolean content(ByteBuffer buffer) {
            return next.content(buffer);
        }

        @Override
        public boolean contentComplete() {
            return next.contentComplete();
        }

        @Override
        public boolean messageComplete() {
            return next.messageComplete();
        }

        @Override
        public void parsedTrailer(HttpField field) {
            next.parsedTrailer(field);
        }

        @Override
        public void earlyEOF() {
            next.earlyEOF();
        }

        @Override
        public void onViolation(ComplianceViolation.Event event) {
            next.onViolation(event);
        }

        @Override
        public ComplianceViolation.Listener getComplianceViolationListener() {
            return next.getComplianceViolationListener();
        }

        @Override
        public void badMessage(HttpException failure) {
            next.badMessage(failure);
        }
    }

    private static final class Parser extends HttpParser {

        /** The message of Jetty's error for a missing Host header. Parsing can be resumed after this error. */
        private static final String NO_HOST_ERROR = "No Host";

        private static final byte[] DEFAULT_HOST_HEADER = "Host: localhost\r\n\r\n".getBytes(StandardCharsets.US_ASCII);

        Parser(RequestHandler handler, HttpConfiguration config, HttpCompliance compliance) {
            super(handler, config.getRequestHeaderSize(), compliance);
            setHeaderCacheSize(config.getHeaderCacheSize());
        }

        @Override
        protected boolean parseFields(ByteBuffer buffer) {
            try {
                return super.parseFields(buffer);
            } catch (HttpException.RuntimeException e) {
                if (NO_HOST_ERROR.equals(e.getReason())) {
                    return super.parseFields(ByteBuffer.wrap(DEFAULT_HOST_HEADER));
                }
                throw e;
            }
        }
    }
}
