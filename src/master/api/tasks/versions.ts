// Finds the app version that each attempt of a named job ran. The timeline has a row whenever a worker switches to a
// version, so the archive need not store a version per attempt (U7).

import { isTerm } from "../../../protocol/filter-fields.ts";
import { parseFilter } from "../../../protocol/filter.ts";
import type { TaskDetailView } from "../../../protocol/views.ts";
import type { Archive } from "../../storage/archive/archive.ts";

type Attempts = TaskDetailView["attempts"];

/** An attempt from before this many changes of its worker is shown without a version. */
const changesMax = 1_000;

export async function withVersions(archive: Archive, attempts: Attempts): Promise<Attempts> {
  const workers = [...new Set(attempts.map(({ worker }) => worker))].filter((id) => id !== "");
  const changes = new Map(
    await Promise.all(
      workers.map(async (id) => {
        const terms = parseFilter("events", `kind:app.changed ${isTerm("worker", id)}`, 0);
        return [id, (await archive.timeline({ terms, limit: changesMax })).rows] as const;
      }),
    ),
  );
  return attempts.map((attempt) => {
    const { worker, started, ended } = attempt;
    // The batch that registers a new process also ends the attempts of the old one.
    const before = ended === null ? Infinity : Date.parse(ended) - 1;
    const at = Math.min(before, started === null ? Infinity : Date.parse(started));
    const version = changes.get(worker)?.find(({ wall }) => wall <= at)?.facts?.version;
    return version === undefined ? attempt : { ...attempt, version };
  });
}
