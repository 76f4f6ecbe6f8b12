-- There is no unique key, so that a transaction that is applied twice is visible.
CREATE TABLE entry (
    id uuid NOT NULL,
    attempt bigint NOT NULL,
    part text NOT NULL,
    who text NOT NULL DEFAULT current_user || ' ' || current_setting('app.tenant')
);
GRANT ALL ON entry TO teller;

CREATE FUNCTION enter(tenant text) RETURNS text LANGUAGE sql
    AS $$ SELECT set_config('role', 'teller', false) || set_config('app.tenant', tenant, false) $$;

-- The trigger prolongs each commit, so that faults often interrupt one.
CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.003); RETURN NULL; END';
CREATE CONSTRAINT TRIGGER slow AFTER INSERT ON entry INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION slow();
