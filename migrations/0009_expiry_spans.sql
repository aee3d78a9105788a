-- Replaces many rows of `expiries`: the live versions from revision `first` to `last` that expire shortly before `at`.
CREATE TABLE IF NOT EXISTS expiry_spans (
  at INTEGER NOT NULL,
  last INTEGER NOT NULL,
  first INTEGER NOT NULL,
  PRIMARY KEY (at, last)
) WITHOUT ROWID;
