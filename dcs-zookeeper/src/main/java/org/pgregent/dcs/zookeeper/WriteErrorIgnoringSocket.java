package org.pgregent.dcs.zookeeper;

import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.Proxy;
import java.net.Socket;

/**
 * A socket that ignores write errors. In TLS 1.3, a server that rejects our certificate sends an alert and closes the
 * connection while we are still writing. The write error would keep us from reading that alert.
 */
final class WriteErrorIgnoringSocket extends Socket {

    WriteErrorIgnoringSocket() {
        super(Proxy.NO_PROXY);
    }

    @Override
    public OutputStream getOutputStream() throws IOException {
        return new FilterOutputStream(super.getOutputStream()) {
            private boolean failed;

            @Override
            public void write(int b) {
                write(new byte[] {(byte) b}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int offset, int length) {
                if (!failed) {
                    try {
                        out.write(bytes, offset, length);
                    } catch (IOException closedByPeer) {
                        failed = true;
                    }
                }
            }
        };
    }
}
