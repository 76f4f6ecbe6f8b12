BEGIN;
-- All instances run this script at startup. The lock makes them run it one at a time.
SELECT pg_advisory_xact_lock(1);
CREATE TABLE IF NOT EXISTS notes (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    text text NOT NULL
);
COMMIT;
