// What to do about an unavailable journal. The engines, the master and the CLI give the same advice.

/** The advice for a master whose etcd does not answer. */
export const withoutMajority =
  "Start a majority of the etcd members. If the other machines are permanently lost, see `skein journal move --help`.";

/** The advice for a master whose PostgreSQL is read-only. */
export const ifReadOnly =
  "Make the database writable again: a provider may set `default_transaction_read_only` when a disk or quota is full. If it is a replica, point the URL at the primary.";
