// The archive's schema as a list of migrations. A new archive runs all of them, and an older one runs those
// that it lacks. Never edit a layout; add another.
//
// Positions are packed into row ids, so that the large tables are ordered without an index:
// - blocks.at = index × 2^20 + n (a batch has fewer than 2^20 entries)
// - inputs.at = job × 2^24 + first

const first = `
  CREATE TABLE meta (key TEXT PRIMARY KEY, value NOT NULL) WITHOUT ROWID;
  CREATE TABLE lacks (first INTEGER PRIMARY KEY, last INTEGER NOT NULL) STRICT;
  -- state: 0 unfinished, 1 succeeded, 2 failed, 3 cancelled. retired: 2 while it is being pruned.
  CREATE TABLE jobs (
    number INTEGER PRIMARY KEY, id TEXT NOT NULL, queue TEXT NOT NULL, labels TEXT NOT NULL,
    state INTEGER NOT NULL, retired INTEGER NOT NULL, created INTEGER NOT NULL, ended INTEGER,
    ended_index INTEGER, bytes INTEGER NOT NULL, json TEXT NOT NULL
  ) STRICT;
  CREATE UNIQUE INDEX jobs_id ON jobs (id);
  CREATE INDEX jobs_retired ON jobs (ended, number) WHERE retired > 0;
  CREATE INDEX jobs_half_pruned ON jobs (number) WHERE retired = 2;
  -- A tag is what jobs are asked by: a queue, a label, both, or nothing but their state ('').
  CREATE TABLE tags (
    id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE,
    n0 INTEGER NOT NULL, n1 INTEGER NOT NULL, n2 INTEGER NOT NULL, n3 INTEGER NOT NULL
  ) STRICT;
  CREATE TABLE tagged (
    tag INTEGER NOT NULL, state INTEGER NOT NULL, number INTEGER NOT NULL,
    PRIMARY KEY (tag, state, number)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE inputs (at INTEGER PRIMARY KEY, count INTEGER NOT NULL, bytes BLOB NOT NULL) STRICT;
  CREATE TABLE blocks (
    at INTEGER PRIMARY KEY, job INTEGER NOT NULL, bin INTEGER NOT NULL, states INTEGER NOT NULL,
    wall INTEGER NOT NULL, worker TEXT NOT NULL, block BLOB NOT NULL
  ) STRICT;
  CREATE INDEX blocks_job ON blocks (job);
  CREATE INDEX blocks_bin ON blocks (job, bin);
  CREATE INDEX blocks_unsuccessful ON blocks (job) WHERE states > 1;
  CREATE TABLE attempts (
    seq INTEGER PRIMARY KEY, job INTEGER NOT NULL, task INTEGER NOT NULL, attempt INTEGER NOT NULL,
    code INTEGER NOT NULL, charged INTEGER NOT NULL, started INTEGER NOT NULL,
    ended INTEGER NOT NULL, micros INTEGER NOT NULL, log_bytes INTEGER NOT NULL,
    worker TEXT NOT NULL, error BLOB
  ) STRICT;
  CREATE INDEX attempts_task ON attempts (job, task);
`;

/** Adds the timeline. at = index × 2^20 + n. `many` is the row's group in `eventGroups`. */
const timeline = `
  ALTER TABLE jobs ADD COLUMN failures INTEGER NOT NULL DEFAULT 0;
  CREATE TABLE timeline (
    at INTEGER PRIMARY KEY, wall INTEGER NOT NULL, kind TEXT NOT NULL, many INTEGER NOT NULL,
    level TEXT NOT NULL, text TEXT NOT NULL,
    job TEXT NOT NULL, worker TEXT NOT NULL, queue TEXT NOT NULL, master TEXT NOT NULL
  ) STRICT;
  CREATE INDEX timeline_kind ON timeline (kind);
  CREATE INDEX timeline_many ON timeline (many);
  CREATE INDEX timeline_job ON timeline (job) WHERE job <> '';
  CREATE INDEX timeline_worker ON timeline (worker) WHERE worker <> '';
  INSERT INTO meta (key, value)
    SELECT 'timeline_floor', iif(value = 0, 0, value + 1)
    FROM meta WHERE key = 'watermark';
  INSERT INTO meta (key, value) VALUES ('timeline_memory', '[]');
`;

/** Lets jobs be filtered by more than queue and label. One covering index holds every filter column. */
const listed = `
  ALTER TABLE jobs ADD COLUMN task TEXT NOT NULL DEFAULT '';
  ALTER TABLE jobs ADD COLUMN principal TEXT NOT NULL DEFAULT '';
  UPDATE jobs SET task = ifnull(json ->> 'task', ''), principal = ifnull(json ->> 'by', '')
    WHERE json_valid(json);
  CREATE INDEX jobs_listed ON jobs (created, state, retired, ended, queue, task, principal);
`;

/** Indexes attempts by worker and by job, in recorded order. */
const attempts = `
  CREATE INDEX blocks_worker ON blocks (worker) WHERE worker <> '';
  CREATE INDEX attempts_worker ON attempts (worker);
  CREATE INDEX attempts_job ON attempts (job);
`;

export const layouts: readonly string[] = [first, timeline, listed, attempts];

/** Adds who asked for each row of the timeline. It is not a numbered layout, so a stored archive may have it or not. */
export const auditColumn = `
  ALTER TABLE timeline ADD COLUMN principal TEXT NOT NULL DEFAULT '';
  CREATE INDEX timeline_principal ON timeline (principal) WHERE principal <> '';
`;

/** The columns that hold the fields of a row as JSON. They are in no numbered layout either. */
export const jsonColumns = [
  ["timeline", "trouble"],
  ["timeline", "facts"],
  ["step_records", "call"],
] as const;

const sharedTexts = `(
    id INTEGER PRIMARY KEY, hash BLOB NOT NULL UNIQUE,
    n0 INTEGER NOT NULL, n1 INTEGER NOT NULL, n2 INTEGER NOT NULL, n3 INTEGER NOT NULL,
    text TEXT NOT NULL
  ) STRICT`;

/** Gives each job one narrow row (job-row.ts). An archive below `narrowLayout` may already have these tables. */
export const narrowTables = `
  -- These jobs are deleted, but may still have blocks, inputs or attempts.
  CREATE TABLE deleted (number INTEGER PRIMARY KEY) STRICT;
  CREATE TABLE job_rows (
    number INTEGER PRIMARY KEY, job_group INTEGER NOT NULL, state INTEGER NOT NULL,
    created INTEGER NOT NULL, ended INTEGER, error TEXT, id TEXT NOT NULL, labels TEXT NOT NULL,
    own TEXT NOT NULL, kind INTEGER, retired INTEGER NOT NULL, ended_index INTEGER,
    bytes INTEGER NOT NULL, failures INTEGER NOT NULL, spilled INTEGER NOT NULL,
    progress TEXT NOT NULL, lines INTEGER NOT NULL, input BLOB, block_index INTEGER, block_n INTEGER,
    block_wall INTEGER, worker TEXT, block BLOB
  ) STRICT;
  CREATE INDEX job_rows_listed ON job_rows (job_group, state);
  CREATE INDEX job_rows_retired ON job_rows (ended) WHERE retired = 1;
  CREATE INDEX job_rows_worker ON job_rows (worker, block_index, block_n) WHERE worker <> '';
  CREATE TABLE kinds ${sharedTexts};
  CREATE TABLE job_groups ${sharedTexts};
  CREATE TABLE hashes (key INTEGER PRIMARY KEY) STRICT;
  CREATE TABLE spans (
    span INTEGER PRIMARY KEY, jobs INTEGER NOT NULL, stale INTEGER NOT NULL, times TEXT NOT NULL
  ) STRICT;
  CREATE TABLE queue_steps (
    ms INTEGER NOT NULL, queue TEXT NOT NULL, step INTEGER NOT NULL,
    n0 INTEGER NOT NULL, n1 INTEGER NOT NULL, n2 INTEGER NOT NULL, n3 INTEGER NOT NULL,
    PRIMARY KEY (ms, step, queue)
  ) STRICT, WITHOUT ROWID;
  INSERT INTO meta (key, value) VALUES ('pruned_until', 0), ('old_from', 0), ('narrow_at', -1),
    ('unretired_bytes', 0);
`;

export const narrowLayout = layouts.length + 1;

/** Ends the conversion to `narrowLayout`. Only the old rows themselves are still read (old-jobs.ts). */
export const narrowOnly = `DELETE FROM tagged; DELETE FROM tags; PRAGMA user_version = ${narrowLayout}`;

/**
 * Runs if an old version has written to the archive last. The narrow rows are then out of date, and are made again
 * from the old ones, in slices. `old_from` is the number at which that continues.
 */
export const narrowAgain = `
  INSERT OR IGNORE INTO deleted SELECT number FROM jobs WHERE retired = 2;
  UPDATE meta SET value = value - (SELECT total(bytes) FROM jobs WHERE retired = 2)
    - (SELECT total(length(text)) FROM kinds) WHERE key = 'bytes';
  DELETE FROM jobs WHERE retired = 2;
  DELETE FROM job_rows;
  DELETE FROM kinds;
  DELETE FROM job_groups;
  DELETE FROM hashes;
  DELETE FROM spans;
  UPDATE meta SET value = 0 WHERE key IN ('old_from', 'unretired_bytes');
  UPDATE meta SET value = (SELECT value FROM meta WHERE key = 'watermark') WHERE key = 'narrow_at';
`;

/** This table is not part of a numbered layout. `batch` is needed to rewind the archive (take-back.ts). */
export const stepRecords = `
  CREATE TABLE IF NOT EXISTS step_records (
    seq INTEGER PRIMARY KEY, job INTEGER NOT NULL, task INTEGER NOT NULL, n INTEGER NOT NULL,
    batch INTEGER NOT NULL, wall INTEGER NOT NULL, type TEXT NOT NULL, name TEXT NOT NULL,
    value TEXT NOT NULL
  ) STRICT;
  CREATE INDEX IF NOT EXISTS step_records_task ON step_records (job, task, n);
  CREATE INDEX IF NOT EXISTS step_records_invoked ON step_records (value) WHERE type = 'invoked';
`;

/** Like `stepRecords`, the tables of facts about attempts are not part of a numbered layout. */
export const factTables = `
  CREATE TABLE IF NOT EXISTS attempt_facts (
    job INTEGER NOT NULL, task INTEGER NOT NULL, attempt INTEGER NOT NULL, batch INTEGER NOT NULL,
    json TEXT NOT NULL
  ) STRICT;
  CREATE INDEX IF NOT EXISTS attempt_facts_task ON attempt_facts (job, task);
  CREATE INDEX IF NOT EXISTS attempt_facts_use ON attempt_facts (job) WHERE json ->> 'use' NOTNULL;
  CREATE INDEX IF NOT EXISTS attempt_facts_peak ON attempt_facts (job, json ->> '$.use.peakBytes');
  CREATE INDEX IF NOT EXISTS attempt_facts_out_of_memory ON attempt_facts (job)
    WHERE json ->> 'outOfMemory' NOTNULL;
  CREATE TABLE IF NOT EXISTS cache_keys (
    principal TEXT NOT NULL, input TEXT NOT NULL, code TEXT NOT NULL, job INTEGER NOT NULL,
    task INTEGER NOT NULL, batch INTEGER NOT NULL, origin TEXT NOT NULL, payloads TEXT NOT NULL,
    UNIQUE (principal, input, code)
  ) STRICT;
  CREATE INDEX IF NOT EXISTS cache_keys_job ON cache_keys (job);
`;

/** The backlogs of queues and the figures of named tasks. Old versions ignore them, which only leaves a gap in the charts. */
export const taskTables = `
  CREATE TABLE IF NOT EXISTS queue_backlogs (
    ms INTEGER NOT NULL, step INTEGER NOT NULL, queue TEXT NOT NULL, ready INTEGER NOT NULL,
    PRIMARY KEY (ms, step, queue)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS task_steps (
    ms INTEGER NOT NULL, step INTEGER NOT NULL, last_wall INTEGER NOT NULL, json TEXT NOT NULL,
    PRIMARY KEY (ms, step)
  ) STRICT;
  CREATE TABLE IF NOT EXISTS task_recent (task TEXT PRIMARY KEY, json TEXT NOT NULL) STRICT;
  -- If an old version has moved the watermark alone, these are no longer the recent jobs.
  INSERT OR IGNORE INTO meta (key, value) VALUES ('tasks_at', -1);
  DELETE FROM task_recent
    WHERE (SELECT count(DISTINCT value) FROM meta WHERE key IN ('watermark', 'tasks_at')) > 1;
`;

/** An old version does not know the other keys, so they show whether it has written to the archive. */
export const setWatermark =
  "UPDATE meta SET value = ? WHERE key IN ('watermark', 'narrow_at', 'tasks_at', 'errors_at')";
