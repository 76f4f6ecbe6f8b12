package org.pgregent.dcs.zookeeper;

import java.util.ArrayList;
import java.util.List;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.api.transaction.CuratorOp;
import org.apache.curator.framework.api.transaction.TransactionOp;
import org.apache.zookeeper.CreateMode;

/** Collects the operations of one ZooKeeper transaction, without sending anything to the server. */
final class TransactionBuilder {

    private interface Step {
        CuratorOp build() throws Exception;
    }

    private final TransactionOp op;
    private final List<CuratorOp> operations = new ArrayList<>();

    TransactionBuilder(CuratorFramework curator) {
        this.op = curator.transactionOp();
    }

    TransactionBuilder check(String path, int version) {
        return add(() -> op.check().withVersion(version).forPath(path));
    }

    TransactionBuilder set(String path, int version, byte[] value) {
        return add(() -> op.setData().withVersion(version).forPath(path, value));
    }

    TransactionBuilder create(String path, CreateMode mode) {
        return add(() -> op.create().withMode(mode).forPath(path, new byte[0]));
    }

    TransactionBuilder delete(String path, int version) {
        return add(() -> op.delete().withVersion(version).forPath(path));
    }

    List<CuratorOp> operations() {
        return List.copyOf(operations);
    }

    private TransactionBuilder add(Step step) {
        try {
            operations.add(step.build());
            return this;
        } catch (RuntimeException e) {
            throw e;
        } catch (Exception e) {
            throw new IllegalStateException("Curator could not build an operation", e);
        }
    }
}
