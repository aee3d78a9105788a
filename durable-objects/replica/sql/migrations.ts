import first from '../../../migrations/0001_replica.sql';
import answers from '../../../migrations/0002_answers.sql';
import raft from '../../../migrations/0003_raft.sql';
import checksums from '../../../migrations/0004_checksums.sql';
import indexes from '../../../migrations/0005_indexes.sql';
import group from '../../../migrations/0006_group.sql';
import packs from '../../../migrations/0007_packs.sql';
import marks from '../../../migrations/0008_marks.sql';
import spans from '../../../migrations/0009_expiry_spans.sql';

/** The migrations of a replica's SQLite. A database records their positions, so only append to this list. */
export const MIGRATIONS: readonly string[] = [first, answers, raft, checksums, indexes, group, packs, marks, spans];
