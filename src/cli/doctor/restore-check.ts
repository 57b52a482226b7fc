// Names the restores that leave the identity of this cluster's storage unchanged (X35). Skein notices those only if a
// process remembers the newer batches.

import type { MastersView } from "../../client/index.ts";
import { unknown, ok, type CheckResult } from "./check-result.ts";

interface Engine {
  /** The kinds of restore that no storage identity can detect. */
  readonly inherent: string;
  /** Each kind of restore, with the parts of the identity that detect it. */
  readonly revealed: readonly (readonly [restore: string, ...parts: string[]])[];
}

const engines: Readonly<Record<string, Engine>> = {
  postgres: {
    inherent: "a disk snapshot or a copy of the server's files that starts without a recovery",
    revealed: [
      ["a dump", "row"],
      ["a recovery to an earlier time", "timeline", "branch"],
      ["a failover to a replica that lagged", "timeline", "branch"],
    ],
  },
  sqlite: {
    inherent: "a disk snapshot or a copy that overwrites journal.db in place",
    revealed: [
      ["a copy of the data directory", "inode", "birth"],
      ["a copy that reuses the inode of journal.db", "birth"],
    ],
  },
  etcd: {
    inherent: "a disk snapshot or a restore with the same peer URLs and --initial-cluster-token",
    revealed: [],
  },
};

const todo = "Before such a restore, see docs/reference/backups.md.";

export function checkRestores(
  engine: string,
  { storageParts }: Pick<MastersView, "storageParts">,
): CheckResult {
  const known = engines[engine];
  if (!known || !storageParts)
    return unknown("restores", "not noticed: the storage's identity is not recorded yet", todo);
  const hidden = known.revealed
    .filter(([, ...parts]) => !parts.some((part) => storageParts.includes(part)))
    .map(([restore]) => restore);
  if (hidden.length === 0) return ok("restores", `noticed, except for ${known.inherent}`);
  const restores = [...hidden, known.inherent].join("; ");
  return unknown("restores", `this storage does not reveal: ${restores}`, todo);
}
