// The unfinished jobs of the cluster or of a queue by state. Each count leads to its jobs.

import { Link } from "@tanstack/react-router";
import type { QueueView } from "../../../../src/client/index.ts";
import { isTerm, stateTerm } from "../../../../src/protocol/filter-fields.ts";
import { countsIn } from "../../../../src/display/shown-states.ts";
import { count } from "../../../../src/text/format.ts";
import { State } from "../../ui/states.tsx";

export function JobsByState(props: {
  readonly phases: QueueView["phases"];
  readonly queue?: string;
}) {
  const { phases, queue } = props;
  const counts = countsIn(phases.jobs);
  if (counts.length === 0) return null;
  // The counts include children, which the list would fold.
  const scope = `${queue === undefined ? "" : isTerm("queue", queue)} child:true,false`.trim();
  return (
    <p className="chips jobs-by-state">
      <span className="dim">Unfinished jobs</span>
      {counts.map(([state, jobs]) => (
        <Link
          key={state}
          className="chip"
          to="/jobs"
          search={{ filter: `${stateTerm(state)} ${scope}` }}
        >
          <State state={state} /> <span className="num">{count(jobs)}</span>
        </Link>
      ))}
    </p>
  );
}
