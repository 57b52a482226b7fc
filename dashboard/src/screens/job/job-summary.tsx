// The Summary tab: why the job waits, its errors grouped by similarity, and a small task stream.

import { Link } from "@tanstack/react-router";
import type { ErrorGroupsView, JobView } from "../../../../src/client/index.ts";
import { count, plural } from "../../../../src/text/format.ts";
import { isMounted } from "../../api/mount.ts";
import { useErrors, useTasks, useWhy } from "../../api/queries.ts";
import { versionOfJob } from "../../api/services.ts";
import { percent } from "../../ui/format.ts";
import { Ago, Card, Empty, Loading, Name, OnlyNow, LoadError } from "../../ui/parts.tsx";
import { SendEvent, useEventsToSend } from "../actions/send-event.tsx";
import { saysMore, Why } from "../task/task-why.tsx";
import { HeldCard } from "./held-card.tsx";
import { ParkedCard } from "../task/parked-card.tsx";
import { ContactSheet } from "./contact-sheet.tsx";
import { Rounds } from "./job-rounds.tsx";
import { Stream } from "./job-stream.tsx";
import { JobUse } from "./job-use.tsx";
import { shownCounts } from "../../../../src/display/job-counts.ts";
import { isEndState } from "../../../../src/protocol/model.ts";
import { Prose } from "../../ui/prose.tsx";

export function Summary({ job }: { readonly job: JobView }) {
  const { failed, succeeded } = job.counts;
  const errors = useErrors(job.id, failed);
  const stream = (
    <Card title="When each attempt ran" wide>
      <Stream job={job} compact />
    </Card>
  );
  // The tasks of a version neither wait for their turn nor fail. Its service says why a replica is missing.
  if (versionOfJob(job)) return stream;
  return (
    <div className="stack">
      {job.asks ? <HeldCard job={job.id} held={job.asks} /> : null}
      {job.parked ? <ParkedCard job={job.id} parked={job.parked} /> : null}
      <JobWhy job={job} />
      <ContactSheet job={job} />
      {job.gang ? <Rounds key={job.id} job={job} /> : null}
      <Card
        title="Errors"
        note={
          failed > 0
            ? `${plural(failed, "task")} failed, ${percent(failed / Math.max(1, failed + succeeded))} of those that finished. The list counts each failed attempt.`
            : undefined
        }
        wide
      >
        {failed === 0 ? (
          <Empty why={job.asks ? "No task has failed permanently." : "No task has failed."} />
        ) : null}
        {errors.error && !errors.data ? <LoadError error={errors.error} what="The errors" /> : null}
        {failed > 0 && errors.isPending ? <Loading what="errors" /> : null}
        {errors.data && failed > 0 ? <Groups job={job.id} errors={errors.data} /> : null}
      </Card>
      <JobUse job={job} />
      {isMounted ? null : stream}
    </div>
  );
}

export function HistoricalSummary({ job }: { readonly job: JobView }) {
  return (
    <div className="stack">
      {job.asks ? <HeldCard job={job.id} held={job.asks} /> : null}
      {job.parked ? <ParkedCard job={job.id} parked={job.parked} /> : null}
      {versionOfJob(job) ? null : <JobWhy job={job} />}
      <OnlyNow what="Errors, attempts, the grid, the graph and logs" />
    </div>
  );
}

function Groups({ job, errors }: { readonly job: string; readonly errors: ErrorGroupsView }) {
  const most = Math.max(...errors.groups.map((group) => group.count), 1);
  return (
    <>
      <ul className="groups">
        {errors.groups.map((group) => (
          <li key={group.fingerprint}>
            <span className="share" aria-hidden="true">
              <span style={{ width: `${(group.count / most) * 100}%` }} />
            </span>
            <b className="num">{count(group.count)} ×</b>
            <span className="reason">{group.reason}</span>
            <code dir="auto" title={group.message}>
              {group.message}
            </code>
            <span className="sample">
              first{" "}
              <Link to="/jobs/$job/$task" params={{ job, task: String(group.first.task) }}>
                task {group.first.task}
              </Link>{" "}
              {group.first.inputLabel === undefined ? null : (
                <>
                  (<Name text={group.first.inputLabel} />){" "}
                </>
              )}
              on <Name text={group.first.worker === "" ? "no worker" : group.first.worker} />,{" "}
              <Ago at={group.first.at} />
            </span>
          </li>
        ))}
      </ul>
      {errors.partial === null ? null : <p className="note partial">{errors.partial}</p>}
    </>
  );
}

/** Explains why none of the job's tasks is running, using its first waiting task. */
function JobWhy({ job }: { readonly job: JobView }) {
  const states = shownCounts(job).map(([state]) => state);
  const waits = states.some(
    (state) => state !== "held" && state !== "parked" && !isEndState(state),
  );
  if (states.includes("running") || !waits) return null;
  return (
    <Card title="Why it is waiting" wide>
      <OfFirst job={job} />
    </Card>
  );
}

function OfFirst({ job }: { readonly job: JobView }) {
  const filter =
    (job.asleep ?? job.ahead)
      ? "state:assigned,sleeping"
      : `state:ready,backoff,waiting${job.asks ? " asks:false" : ""}${job.parked ? " !state:parked" : ""}`;
  const { data, error } = useTasks(job.id, filter);
  const first = data?.pages[0]?.items[0];
  if (error && !first) return <LoadError error={error} what="The reasons" />;
  return first ? <Reason job={job.id} task={first.task} /> : <Loading what="the reasons" />;
}

export function Reason({ job, task }: { readonly job: string; readonly task: number }) {
  const { data: why, error } = useWhy(job, task);
  const events = useEventsToSend(job, task);
  // The master's sentences would tell the user to type a command. The job's facts list all of its waits.
  if (events.length > 0) {
    return (
      <>
        <p className="sentence small">
          It is waiting for {events.length === 1 ? "an event" : "events"} that you can send.
        </p>
        <div className="row">
          {events.map((name) => (
            <SendEvent key={name} job={job} task={task} name={name} appearance="primary" />
          ))}
        </div>
      </>
    );
  }
  if (error && !why) return <LoadError error={error} what="The reasons" />;
  if (!why) return <Loading what="the reasons" />;
  return (
    <>
      <p className="sentence small">
        <Prose text={why.verdict} />
      </p>
      {saysMore(why) ? <Why why={why} /> : null}
    </>
  );
}
