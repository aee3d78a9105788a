-- A live record's size, CRC-32 and selector metadata, so that a list chooses records without reading them.
-- NULL in rows written by an older release.
ALTER TABLE live ADD COLUMN size INTEGER;
ALTER TABLE live ADD COLUMN record_checksum INTEGER;
ALTER TABLE live ADD COLUMN meta_checksum INTEGER;
ALTER TABLE live ADD COLUMN meta BLOB;

-- The label index: sorted blocks under their upper bound, and under '' the changes not yet merged into them.
CREATE TABLE IF NOT EXISTS postings (
  bound TEXT PRIMARY KEY,
  checksum INTEGER NOT NULL,
  data TEXT NOT NULL
) WITHOUT ROWID;

-- Keys below this one are indexed. Any write by an older release resets it to NULL, which starts a rebuild.
ALTER TABLE scalars ADD COLUMN indexed_to TEXT;

-- An unfinished state transfer has tables without these columns, so it starts again.
DROP TABLE IF EXISTS staged_versions;
DROP TABLE IF EXISTS staged_version_parts;
DROP TABLE IF EXISTS staged_live;
DROP TABLE IF EXISTS staged_terms;
DROP TABLE IF EXISTS staged_expiries;
DROP TABLE IF EXISTS staged_work;
DROP TABLE IF EXISTS staged_answers;
DROP TABLE IF EXISTS staged_scalars;
