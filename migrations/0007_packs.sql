-- The history of lease renewals, many versions to a row. `first` and `last` are revisions. A pack is deleted once
-- compaction reaches `through`, the revision of the write-back that made it.
CREATE TABLE IF NOT EXISTS packs (
  last INTEGER PRIMARY KEY,
  first INTEGER NOT NULL,
  through INTEGER NOT NULL,
  checksum INTEGER NOT NULL,
  data BLOB NOT NULL
);
