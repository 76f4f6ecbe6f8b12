-- What the included pooler may read on the primary. Its role has no other privilege.
DROP SCHEMA IF EXISTS pgregent_pooler CASCADE;
CREATE SCHEMA pgregent_pooler;

-- Whether a role can be named in the pooler's rules. Other names depend on the encoding, or look like a keyword or a pattern.
CREATE FUNCTION pgregent_pooler.is_nameable(text) RETURNS bool
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT $1 ~ '^(?!all$|[/+])[ -~]+$'
$$;

-- auth_query calls this. A flaw in PgBouncer must not give away a role that can take over the server.
CREATE FUNCTION pgregent_pooler.credentials(text) RETURNS TABLE (name text, verifier text)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT rolname::text, rolpassword FROM pg_authid wanted
    WHERE rolname = $1 AND rolcanlogin AND rolpassword IS NOT NULL
      AND NOT EXISTS (SELECT FROM pg_authid strong
                      WHERE (strong.rolsuper OR strong.rolreplication OR strong.rolname ~ '^pg_.*_server_(files|program)$')
                        AND pg_has_role(wanted.oid, strong.oid, 'MEMBER'))
      AND coalesce(rolvaliduntil > now(), true)
      -- The pooler's rules cannot reject a role that they cannot name, so that is done here, for every address and database.
      AND (pgregent_pooler.is_nameable(rolname) OR NOT EXISTS (
               SELECT FROM pg_hba_file_rules
               WHERE error IS NOT NULL OR type IS NULL
                  OR type <> 'local'
                     AND (auth_method NOT IN ('scram-sha-256', 'md5', 'password', 'trust') OR options IS NOT NULL)
                     AND user_name && (wanted.rolname::text COLLATE "default"
                                       || ARRAY(SELECT '+' || parent.rolname FROM pg_roles parent
                                                WHERE pg_has_role(wanted.oid, parent.oid, 'MEMBER')))))
      -- Default privileges may let others call this function.
      AND session_user = 'pgregent_pooler'
$$;

-- The rules for TCP connections, with the members in place of each group. Options are left out, because they can be secret.
-- The name "+" stands for the roles that cannot be named.
CREATE FUNCTION pgregent_pooler.rules()
RETURNS TABLE (line int, type text, databases text[], users text[], network text, method text, invalid bool)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT line_number, type, database,
           ARRAY(SELECT CASE WHEN entry = 'all' OR entry LIKE '/%' OR pgregent_pooler.is_nameable(entry) THEN entry ELSE '+' END
                 FROM unnest(user_name) entry WHERE entry NOT LIKE '+%'
                 UNION
                 SELECT CASE WHEN pgregent_pooler.is_nameable(member.rolname) THEN member.rolname::text ELSE '+' END
                 FROM pg_roles parent, pg_roles member
                 WHERE '+' || parent.rolname = ANY (user_name) AND member.rolcanlogin AND NOT member.rolsuper
                   AND pg_has_role(member.oid, parent.oid, 'MEMBER')
                 ORDER BY 1),
           CASE WHEN netmask IS NULL OR address LIKE '%\%%' THEN address
                ELSE host(address::inet & netmask::inet) || ' ' || netmask END,
           auth_method || CASE WHEN options IS NULL THEN '' ELSE ' with options' END,
           error IS NOT NULL OR type IS NULL
    FROM pg_hba_file_rules WHERE type IS DISTINCT FROM 'local' AND session_user = 'pgregent_pooler'
$$;

CREATE FUNCTION pgregent_pooler.state(OUT role text, OUT rules text)
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN pg_is_in_recovery() THEN 'standby' ELSE 'primary' END,
           encode(sha256(textsend(ARRAY(SELECT (type, databases, users, network, method, invalid)::text
                                        FROM pgregent_pooler.rules())::text)), 'hex')
$$;

-- PostgreSQL checks groups and the CONNECT privilege only at a login, but the pooler gives its sessions to new clients.
CREATE FUNCTION pgregent_pooler.privileges(OUT memberships text, OUT revoked_sessions text)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT encode(sha256(textsend(ARRAY(SELECT (roleid, member)::text FROM pg_auth_members ORDER BY 1)::text)), 'hex'),
           array_to_string(ARRAY(SELECT pid FROM pg_stat_get_activity(NULL) JOIN pg_database d ON d.oid = datid
                                 WHERE client_addr = inet_client_addr()
                                   AND NOT (datallowconn AND has_database_privilege(usesysid, datid, 'CONNECT')) ORDER BY 1), ',')
$$;

REVOKE ALL ON ALL FUNCTIONS IN SCHEMA pgregent_pooler FROM PUBLIC;
GRANT USAGE ON SCHEMA pgregent_pooler TO pgregent_pooler;
GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA pgregent_pooler TO pgregent_pooler;
DO $$ BEGIN EXECUTE format('GRANT CONNECT ON DATABASE %I TO pgregent_pooler', current_database()); END $$;
ALTER ROLE pgregent_pooler SET pg_stat_statements.track = 'none';
ALTER ROLE pgregent_pooler SET jit = off;
