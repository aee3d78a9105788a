-- What the replica knew of commits when it stored the entry, so that a restart needs no further row. It includes a
-- checksum of the entry, because an earlier release reuses rows without setting it.
ALTER TABLE log ADD COLUMN mark INTEGER;
