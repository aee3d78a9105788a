-- The replica's group as JSON, unless it follows from `founders`: NULL on a first member that was never recovered,
-- and on a replica that joined under an older release.
ALTER TABLE identity ADD COLUMN raft_group TEXT;
