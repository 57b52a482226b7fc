// What the archive knows of a queue: its counts of ended jobs, and its rates and backlog over time.

import { Link } from "@tanstack/react-router";
import { useState } from "react";
import {
  paceOf,
  paceText,
  shownTotals,
  type QueueActivity,
} from "../../../../src/display/summary-text.ts";
import { isTerm } from "../../../../src/protocol/filter-fields.ts";
import { age, count } from "../../../../src/text/format.ts";
import { masterNow } from "../../api/clock.ts";
import { shownStateTerms } from "../../api/filter.ts";
import { useQueueActivity, type Span } from "../../api/summaries.ts";
import { Fact, Loading, LoadError } from "../../ui/parts.tsx";
import { Spark } from "../../ui/spark.tsx";

/** A count of a queue's jobs, which leads to them. */
function JobCount(props: {
  readonly name: string;
  readonly queue: string;
  readonly state: string;
  readonly jobs: number;
}) {
  const { name, queue, state, jobs } = props;
  // The count includes children, which the list would fold.
  const filter = `${isTerm("queue", queue)} ${shownStateTerms(state)} child:true,false`;
  return (
    <Fact name={name}>
      <Link
        to="/jobs"
        search={{ filter }}
        className={state === "failed" && jobs > 0 ? "tone-bad" : ""}
      >
        {count(jobs)}
      </Link>
    </Fact>
  );
}

export function EndedJobs({ activity }: { readonly activity: QueueActivity }) {
  const [{ queue }, totals] = [activity, shownTotals(activity)];
  return (
    <>
      <JobCount name="Succeeded" queue={queue} state="succeeded" jobs={totals.succeeded} />
      <JobCount name="Failed" queue={queue} state="failed" jobs={totals.failed} />
      <JobCount name="Cancelled" queue={queue} state="cancelled" jobs={totals.cancelled} />
    </>
  );
}

const charts = [
  ["Jobs submitted", "submitted", "run"],
  ["Jobs succeeded", "succeeded", "ok"],
  ["Jobs failed", "failed", "bad"],
] as const;

/** `ready` is the number of tasks that are ready now. */
export function Charts({
  activity,
  ready,
}: {
  readonly activity: QueueActivity;
  readonly ready: number;
}) {
  const { queue, from, stepMs, backlog } = activity;
  const span = age(backlog.length * stepMs);
  const now = masterNow();
  const paces = charts.map(([title, column, tone]) => ({
    title,
    tone,
    ...paceOf(activity, column, now),
  }));
  if (paces.every(({ total }) => total === 0) && ready === 0) {
    return <p className="note">No jobs were submitted or finished in the last {span}.</p>;
  }
  const common = { from, stepMs, of: queue };
  return (
    <div className="sparks">
      {paces.map(({ title, tone, points, now: perSecond, total }) => (
        <Spark
          key={title}
          {...common}
          title={title}
          value={paceText(perSecond)}
          note={`${count(total)} in ${span}`}
          points={points}
          tone={tone}
          format={paceText}
        />
      ))}
      <Spark
        {...common}
        title="Backlog"
        value={count(ready)}
        note="ready tasks"
        points={activity.ready}
        tone="idle"
        format={count}
      />
    </div>
  );
}

interface OfQueue {
  readonly queue: string;
  readonly ready: number;
  readonly span: Span;
}

/** For a queue beyond those that a master sums up at once. */
export function ActivityOnRequest(props: OfQueue) {
  const [isAsked, setAsked] = useState(false);
  if (isAsked) return <ActivityOfOne {...props} />;
  return (
    <p>
      <button type="button" onClick={() => setAsked(true)}>
        Show its jobs over time
      </button>
    </p>
  );
}

function ActivityOfOne({ queue, ready, span }: OfQueue) {
  const { data, error } = useQueueActivity(span, queue);
  const activity = data?.items[0];
  if (error && !activity) return <LoadError error={error} what="Its jobs" />;
  if (!activity) return <Loading what="its jobs" />;
  return (
    <>
      <dl className="facts big">
        <EndedJobs activity={activity} />
      </dl>
      <Charts activity={activity} ready={ready} />
    </>
  );
}
