// The facts that link a job and its undos.

import { Link } from "@tanstack/react-router";
import type { JobView } from "../../../../src/client/index.ts";
import { isTerm } from "../../../../src/protocol/filter-fields.ts";
import { count, shortId } from "../../../../src/text/format.ts";
import { Fact } from "../../ui/parts.tsx";
import { State } from "../../ui/states.tsx";

const shownMax = 3;

export function UndoFacts({ job: { id, tasks, undos, undoOf } }: { readonly job: JobView }) {
  return (
    <>
      {undoOf === undefined ? null : (
        <Fact name="Undo of">
          <Link to="/jobs/$job" params={{ job: undoOf.job }}>
            <code>{`${shortId(undoOf.job)}/${undoOf.task}`}</code>
          </Link>
        </Fact>
      )}
      {undos?.items.slice(0, shownMax).map(({ task, job, state, waitsFor }) => (
        <Fact key={task} name={tasks > 1 ? `Undo of task ${task}` : "Undo"}>
          {job === null ? (
            `waits for ${waitsFor}`
          ) : (
            <>
              <Link to="/jobs/$job" params={{ job }}>
                <code>{shortId(job)}</code>
              </Link>{" "}
              <State state={state} />
            </>
          )}
        </Fact>
      ))}
      {undos && undos.total > shownMax ? (
        <Fact name="All undos">
          <Link to="/jobs" search={{ filter: isTerm("undoOf", id) }}>
            {count(undos.total)}
          </Link>
        </Fact>
      ) : null}
    </>
  );
}
