package org.pgregent.core.sim;

/**
 * A section of the WAL history that one primary wrote between its start or promotion and its stop. Two promotions may
 * choose the same timeline number, so the simulator identifies a branch by its id instead.
 *
 * @param start the LSN at which this branch forked from its parent
 */
record Branch(int id, long timeline, Branch parent, long start) {

    @Override
    public boolean equals(Object other) {
        return other instanceof Branch branch && branch.id == id;
    }

    @Override
    public int hashCode() {
        return id;
    }

    /** Returns the first branch of the given timeline, if that timeline is part of this branch's history. */
    java.util.Optional<Branch> beginningOf(long number) {
        java.util.Optional<Branch> found = java.util.Optional.empty();
        for (Branch b = this; b != null; b = b.parent) {
            if (b.timeline == number) {
                found = java.util.Optional.of(b);
            }
        }
        return found;
    }

    /**
     * Returns whether both histories contain a timeline with the same number but different start points.
     * {@code pg_rewind} cannot distinguish such timelines, so an operator has to reinitialize the node.
     */
    boolean hasConflictingTimelineWith(Branch other) {
        for (Branch b = this; b != null; b = b.parent) {
            java.util.Optional<Branch> mine = beginningOf(b.timeline);
            java.util.Optional<Branch> theirs = other.beginningOf(b.timeline);
            if (theirs.isPresent() && !theirs.equals(mine)) {
                return true;
            }
        }
        return false;
    }

    /** A WAL position on a branch. */
    record Point(Branch branch, long lsn) {

        /** Returns the LSN up to which both histories contain the same WAL. */
        long commonWith(Point other) {
            long limit = lsn;
            for (Branch b = branch; b != null; b = b.parent) {
                long reached = Math.min(limit, other.reachedOn(b));
                if (reached > 0) {
                    return reached;
                }
                limit = Math.min(limit, b.start);
            }
            return 0;
        }

        /**
         * Returns the LSN up to which this history follows the branch {@code wanted}, or zero if it does not include
         * that branch.
         */
        private long reachedOn(Branch wanted) {
            long limit = lsn;
            for (Branch b = branch; b != null; b = b.parent) {
                if (b.equals(wanted)) {
                    return limit;
                }
                limit = Math.min(limit, b.start);
            }
            return 0;
        }

        /** Returns whether the history that ends at {@code other} contains all WAL up to this point. */
        boolean isPrefixOf(Point other) {
            return lsn <= other.reachedOn(branch);
        }

        /** Returns the point at an earlier LSN of the same history. */
        Point backTo(long earlier) {
            Branch b = branch;
            while (b.parent != null && earlier <= b.start) {
                b = b.parent;
            }
            return new Point(b, earlier);
        }

        @Override
        public String toString() {
            return branch.timeline + "@" + Long.toHexString(lsn) + "#" + branch.id;
        }
    }
}
