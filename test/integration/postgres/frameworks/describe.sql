-- What the system catalogs say about a schema. PostgreSQL 18 began to list NOT NULL among the constraints.
SELECT table_name, column_name, udt_name, character_maximum_length, numeric_precision, numeric_scale, is_nullable,
  identity_generation,
  -- A node has one spelling for each of these defaults.
  CASE column_default WHEN 'CURRENT_TIMESTAMP' THEN 'now()' WHEN 'uuid_generate_v4()' THEN 'gen_random_uuid()'
    ELSE regexp_replace(column_default, '^''([\d.]+)''::real$', '\1') END
FROM information_schema.columns WHERE table_schema = 'public' ORDER BY table_name, ordinal_position;
SELECT conname, conrelid::regclass::text, pg_get_constraintdef(oid) FROM pg_constraint
WHERE connamespace = 'public'::regnamespace AND contype <> 'n' ORDER BY 1, 2;
SELECT indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY indexname;
SELECT relname, relkind FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind <> 'i' ORDER BY 1;
SELECT typname, enumlabel FROM pg_enum JOIN pg_type ON pg_type.oid = enumtypid ORDER BY 1, enumsortorder;
