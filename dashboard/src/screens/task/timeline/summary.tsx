// The top of a timeline, which says where the task's time went. Its list is also the legend of the bars.

import { runTime } from "../../../../../src/text/format.ts";
import { percent } from "../../../ui/format.ts";
import { Name } from "../../../ui/parts.tsx";
import type { Use } from "./row.ts";
import type { FlowRows } from "./rows.ts";
import { timeSpent } from "./time-spent.ts";

const phrases: Readonly<Record<Use, string>> = {
  step: "in steps",
  failure: "in failed tries",
  queue: "in the queue",
  backoff: "retrying (backoff and queue)",
  held: "held",
  parked: "parked",
  loss: "held back by lost commits",
  handOver: "in hand-overs",
  delay: "delayed",
  blocked: "blocked or in the queue",
  child: "waiting for children",
  event: "waiting for events",
  sleep: "in sleeps",
  running: "running since its last record",
  run: "in other run time",
};

export function Summary({ rows, life, isLive }: FlowRows & { readonly isLive: boolean }) {
  const spent = timeSpent(rows, life);
  const [most] = spent;
  if (!most) return null;
  const totalMs = life.to - life.from;
  const [longest] = rows
    .filter(({ kind, step }) => kind === most.use && step && !step.inherited)
    .toSorted((a, b) => (b.ms ?? 0) - (a.ms ?? 0));
  return (
    <div className="flow-summary">
      <p className="sentence small">
        {isLive ? "So far it has taken" : "It took"} <b>{runTime(totalMs)}</b>, and spent{" "}
        {percent(most.ms / totalMs)} of that {phrases[most.use]}.
        {longest?.ms ? (
          <>
            {" "}
            The longest of these is{" "}
            <b>
              <Name text={longest.name} />
            </b>
            , at {runTime(longest.ms)}.
          </>
        ) : null}
      </p>
      <span className="bar" aria-hidden="true">
        {spent.map(({ use, ms }) => (
          <span key={use} className={`seg flow-${use}`} style={{ flexGrow: ms }} />
        ))}
      </span>
      <ul className="legend" aria-label="Where the time went">
        {spent.map(({ use, ms }) => (
          <li key={use}>
            <span className={`swatch flow-${use}`} aria-hidden="true" />
            <b>{runTime(ms)}</b> {phrases[use]}
          </li>
        ))}
      </ul>
    </div>
  );
}
