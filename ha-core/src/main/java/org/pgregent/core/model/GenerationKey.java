package org.pgregent.core.model;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.GenerationRequest.Kind;

/**
 * The /regent_generation key: the cluster's {@link Generation}, and the last request for another one. {@link
 * GenerationKeyFormat} reads and writes it.
 *
 * @param unknownFields those of a later version, which every write keeps
 */
public record GenerationKey(
        Current current, GenerationRequest request, Progress progress, Map<String, Object> unknownFields) {
    public static final GenerationKey NONE = new GenerationKey(
            Current.FIRST, GenerationRequest.NONE, Progress.at(Stage.DONE, Optional.empty()), Map.of());

    public enum Stage {
        /** The members do what they can while clients work. The coordinator then stops the primary. */
        PREPARING,
        /** All servers are stopped, and the new data is completed. Only from here is a commit possible. */
        CONVERTING,
        /** The holders install the new data, and their leader resets the other keys. */
        COMMITTED,
        STARTING,
        /** The primary runs, and clients are held until the standbys stream. */
        JOINING,
        DONE,
        ABORTED,
        /** This version cannot read the key. Its agents start and delete nothing, and go on fencing. */
        UNKNOWN
    }

    /**
     * The data that the cluster has now.
     *
     * @param holders the nodes that had that data at its commit
     */
    public record Current(Optional<Generation> generation, List<NodeName> holders, Optional<HeldStandby> held) {
        static final Current FIRST = new Current(Optional.empty(), List.of(), Optional.empty());
    }

    /** The holder that keeps its old data as a way back, until the time or the primary's WAL reaches a limit. */
    public record HeldStandby(NodeName name, Instant until, Lsn untilPosition) {}

    /**
     * How far the request has got.
     *
     * @param coordinator the leader that stops the primary; empty if there was no primary at the time of the request
     * @param checkpoint the last record of that primary, if it was shut down cleanly
     * @param reason why the change was aborted, or why the key cannot be read
     * @param canceled whether an operator has aborted it
     */
    public record Progress(
            Stage stage,
            Optional<NodeName> coordinator,
            Optional<Checkpoint> checkpoint,
            String reason,
            boolean canceled) {
        static Progress at(Stage stage, Optional<NodeName> coordinator) {
            return new Progress(stage, coordinator, Optional.empty(), "", false);
        }
    }

    /** The last checkpoint of a stopped server. */
    public record Checkpoint(SystemId system, WalEnd at) {
        public static Checkpoint of(PostgresView.Control control) {
            return new Checkpoint(control.systemId(), new WalEnd(control.latestTimeline(), control.checkpoint()));
        }

        @Override
        public String toString() {
            return at.position() + " on timeline " + at.timeline() + " of system " + system;
        }
    }

    public static GenerationKey unreadable(String why) {
        return NONE.ended(Stage.UNKNOWN, why, false);
    }

    public Optional<Generation> generation() {
        return current.generation();
    }

    public boolean isHolder(NodeName node) {
        return current.holders().contains(node);
    }

    public Optional<NodeName> held() {
        return current.held().map(HeldStandby::name);
    }

    public boolean isHeld(NodeName node) {
        return held().equals(Optional.of(node));
    }

    /** Returns the ID that the requested generation gets, or zero if there has been no request. */
    public long change() {
        return request.id();
    }

    public Kind kind() {
        return request.target().kind();
    }

    public Stage stage() {
        return progress.stage();
    }

    public Optional<NodeName> coordinator() {
        return progress.coordinator();
    }

    /** Whether the change is neither committed nor aborted. */
    public boolean isUndecided() {
        return stage() == Stage.PREPARING || stage() == Stage.CONVERTING;
    }

    /** This is also true of a key that cannot be read. */
    public boolean isUnderWay() {
        return stage() != Stage.DONE && stage() != Stage.ABORTED;
    }

    /** Whether the servers of a committed generation are starting, for which clients still wait. */
    public boolean isStarting() {
        return stage() == Stage.STARTING || stage() == Stage.JOINING;
    }

    /** Returns the ID for the next request. */
    public long nextId(Instant now) {
        long last = Math.max(change(), generation().map(Generation::id).orElse(0L));
        return Math.max(last + 1, now.toEpochMilli());
    }

    /** Returns this key with a new request in place of the last one. */
    public GenerationKey requesting(GenerationRequest next, Optional<NodeName> coordinator) {
        return new GenerationKey(current, next, Progress.at(Stage.PREPARING, coordinator), unknownFields);
    }

    public GenerationKey coordinatedBy(NodeName leader) {
        return with(new Progress(stage(), Optional.of(leader), progress.checkpoint(), "", false));
    }

    public GenerationKey stoppedAt(Optional<Checkpoint> checkpoint) {
        return with(new Progress(stage(), coordinator(), checkpoint, "", false));
    }

    public GenerationKey entering(Stage next) {
        return with(new Progress(next, coordinator(), progress.checkpoint(), "", false));
    }

    public GenerationKey aborted(String reason) {
        return ended(Stage.ABORTED, reason, false);
    }

    public GenerationKey canceled() {
        return ended(Stage.ABORTED, "an operator has canceled it", true);
    }

    public GenerationKey withoutHeldStandby() {
        return with(new Current(generation(), current.holders(), Optional.empty()));
    }

    /** Returns a key with only this generation, for a DCS that has lost it. */
    public GenerationKey recording(Generation generation) {
        Current known = new Current(Optional.of(generation), List.of(), Optional.empty());
        return new GenerationKey(known, NONE.request, NONE.progress, unknownFields);
    }

    public GenerationKey with(Current next) {
        return new GenerationKey(next, request, progress, unknownFields);
    }

    private GenerationKey with(Progress next) {
        return new GenerationKey(current, request, next, unknownFields);
    }

    private GenerationKey ended(Stage last, String reason, boolean canceled) {
        return with(new Progress(last, coordinator(), progress.checkpoint(), reason, canceled));
    }

    @Override
    public String toString() {
        return GenerationKeyFormat.write(this).toString();
    }
}
