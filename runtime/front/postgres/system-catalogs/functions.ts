/**
 * The functions that a system catalog query may call. One session of the catalog's database serves all clients, so a function with
 * an effect, or one that describes that session, would mislead them. PostgreSQL's own privileges enforce the list, which therefore
 * also holds inside views and for calls that are written as columns. A change here needs a new `imageName`.
 */

/** Patterns of names. Immutable functions, and those of operators and casts, are allowed too. */
const allowed = [
  // Definitions and privileges.
  "pg_get_(\\w*def\\w*|function_\\w+|expr|keywords|serial_sequence|userbyid|acl|object_address)",
  "pg_get_(catalog_foreign_keys|publication_tables|replica_identity_index|replication_slots)",
  "pg_\\w+_(is_visible|is_updatable|is_publishable|has_property)|pg_(describe|identify)_object\\w*",
  "pg_(typeof|collation_for|options_to_table|sequence_parameters|tablespace_location|partition_\\w+)",
  "pg_(encoding_to_char|char_to_encoding|available_extension\\w+|timezone_\\w+|relation_filenode)",
  "_pg_\\w+|\\w+_description|format_type|oidvectortypes|enum_\\w+|getdatabaseencoding|daticulocale",
  "has_\\w+_privilege|pg_has_role|aclexplode|row_security_active",
  // The same as in the client's session.
  "current_(database|schemas?|setting|user)|session_user|now|pg_backend_pid|version|catalog_current_setting",
  "pg_(my_temp_schema|is_other_temp_schema|is_in_recovery)",
  // These describe the empty database, but psql's listings and most browsers of schemas fail without them.
  "pg_\\w+_size|pg_stat_get_\\w+|pg_show_all_settings",
  // Computed from their arguments.
  "(array_|row_)?to_\\w+|jsonb?_\\w+|concat(_ws)?|format|quote_\\w+|convert(_from|_to)?|length",
  "date_\\w+|extract|timezone|generate_series|random|gen_random_uuid|pg_sleep",
];

export const revokeOtherFunctions = `UPDATE pg_proc SET proacl = ARRAY[makeaclitem(proowner, proowner, 'EXECUTE', false)]
  WHERE provolatile <> 'i' AND proname !~ '^(${allowed.join("|")})$'
    AND oid NOT IN (SELECT oprcode::oid FROM pg_operator UNION ALL SELECT castfunc FROM pg_cast)`;

/** A built-in function cannot be redefined, since PostgreSQL finds its code by its oid. */
const replaced = (name: string, args: string, type: string, body: string): string =>
  `ALTER FUNCTION ${name}(${args}) RENAME TO catalog_${name};
  CREATE FUNCTION pg_catalog.${name}(${args}) RETURNS ${type} STABLE STRICT RETURN (${body})::${type}`;

const session = "catalog_current_setting('patina.session')::json";
const setting = (args: string): string =>
  `coalesce(${session} -> 'settings' ->> lower($1), catalog_current_setting(${args}))`;

/** Makes these functions answer from `patina.session`, which holds a `CatalogSession` as JSON. */
export const replaceSessionFunctions = [
  replaced("current_setting", "text", "text", setting("$1")),
  replaced("current_setting", "text, bool", "text", setting("$1, $2")),
  replaced("pg_backend_pid", "", "int4", `${session} ->> 'processId'`),
  replaced("now", "", "timestamptz", `${session} ->> 'now'`),
  replaced(
    "version",
    "",
    "text",
    "'PostgreSQL ' || current_setting('server_version') || ' (Patina)'",
  ),
].join(";");
