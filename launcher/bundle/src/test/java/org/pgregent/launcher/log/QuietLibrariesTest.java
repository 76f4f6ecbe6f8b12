package org.pgregent.launcher.log;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.logging.Handler;
import java.util.logging.LogManager;
import java.util.logging.Logger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.slf4j.LoggerFactory;
import org.slf4j.bridge.SLF4JBridgeHandler;

/** Checks that messages from DCS client libraries do not reach the log, whichever logging framework they use. */
class QuietLibrariesTest {

    @BeforeAll
    static void startLogging() {
        ProgramLog.start();
    }

    @AfterAll
    static void resetLogging() {
        SLF4JBridgeHandler.uninstall();
        LogManager.getLogManager().reset();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "io.etcd.jetcd.impl.WatchImpl",
                "io.grpc.internal.SerializingExecutor",
                "io.netty.channel.DefaultChannelPipeline",
                "io.vertx.core.impl.ContextImpl",
                "org.apache.curator.ConnectionState",
                "org.apache.http.impl.execchain.RetryExec",
                "org.apache.zookeeper.ClientCnxnSocketNetty",
                "org.apache.zookeeper.server.quorum.QuorumCnxManager"
            })
    void dcsClientLoggersAreSilenced(String logger) {
        assertThat(LoggerFactory.getLogger(logger).isErrorEnabled()).isFalse();
    }

    @Test
    void ourOwnLoggersAreNotSilenced() {
        assertThat(LoggerFactory.getLogger("org.pgregent.dcs.etcd.EtcdDcs").isInfoEnabled())
                .isTrue();
    }

    @Test
    void javaUtilLoggingIsBridgedToSlf4j() {
        Handler[] handlers = Logger.getLogger("").getHandlers();
        assertThat(handlers).hasSize(1);
        assertThat(handlers[0]).isInstanceOf(SLF4JBridgeHandler.class);
    }
}
