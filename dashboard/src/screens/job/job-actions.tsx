// The buttons of a job: run now, retry, release, enqueue again, cancel and delete.

import { useQueryClient } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import type { ReactNode } from "react";
import type { JobView } from "../../../../src/client/index.ts";
import { SkeinError } from "../../../../src/protocol/errors.ts";
import { count, plural, shortId } from "../../../../src/text/format.ts";
import { client, untilDone } from "../../api/client.ts";
import { Prose } from "../../ui/prose.tsx";
import { useActionDialog } from "../actions/action-dialog.tsx";
import { Outcome } from "../actions/action-form.tsx";
import { ChangeButton, Confirm, ConfirmButton } from "../actions/change-buttons.tsx";
import { EnqueueAgain } from "../actions/enqueue-task.tsx";
import { jobName } from "../actions/objects.ts";
import { RetryButton } from "../actions/retry-button.tsx";
import { RetryFromAnyStep } from "../actions/retry-from-step.tsx";
import { sendWithKey } from "../actions/send-once.ts";

export function Actions({ job, now }: { readonly job: JobView; readonly now: number }) {
  const queries = useQueryClient();
  const navigate = useNavigate();
  const show = useActionDialog();
  const params = { job: job.id };
  const again = job.counts.failed + job.counts.cancelled;
  const left = job.tasks - again - job.counts.succeeded;
  // An undo that has not succeeded comes first, and rules out a retry.
  const undo = job.ended === null ? undefined : job.undos?.items[0];
  const isBarred =
    job.retriedBy ?? job.incomplete ?? job.retryRefused ?? (undo && undo.state !== "succeeded");
  const retried = job.ended === null ? (job.asks?.tasks ?? 0) : isBarred ? 0 : again;
  const retry = async (key: string, force: boolean) => {
    const json = { ...(undo && { fromStart: true }), ...(force && { force }) };
    // A job that has ended has at most one retry, whereas held tasks can be retried again and again.
    const next = await (job.ended === null
      ? sendWithKey(key, "retryJob", { params, json })
      : client.retryJob(job.id, { ...untilDone, ...json }));
    // The dialog of a forced retry has already shown its risks.
    if (next.warnings && !force)
      show({ title: `Retry ${jobName(job)}`, form: <RetryWarnings retry={next} /> });
    else if (next.id !== job.id) await navigate({ to: "/jobs/$job", params: { job: next.id } });
  };
  const runNow = (key: string) => sendWithKey(key, "changeJob", { params, json: { at: "now" } });
  const cancel = () => client.cancelJob(job.id, { reason: "cancelled in the dashboard" });
  const remove = async () => {
    await client.deleteJob(job.id);
    await navigate({ to: "/jobs" });
    // The browser's back button must not show the job again.
    for (const name of ["job", "task", "tasks", "steps", "job logs"]) {
      queries.removeQueries({ queryKey: [name, job.id] });
    }
  };
  return (
    <span className="actions">
      {waitsForTime(job, now) ? (
        <ChangeButton appearance="primary" send={runNow}>
          Run now
        </ChangeButton>
      ) : null}
      {retried > 0 ? (
        <RetryButton title={`Retry ${jobName(job)}`} retry={retry}>
          Retry {plural(retried, "task")}
          {undo ? " from the start" : ""}
        </RetryButton>
      ) : null}
      {job.parked ? <ChangeButton send={() => release(job.id)}>Release</ChangeButton> : null}
      <RetryFromAnyStep job={job} />
      <EnqueueAgain job={job} />
      {job.ended === null ? (
        <Confirmed job={job} verb="Cancel" what={plural(left, "task")} send={cancel}>
          {count(left)} of {plural(job.tasks, "task")} {left === 1 ? "has" : "have"} not finished.{" "}
          {cancelText(job)}
        </Confirmed>
      ) : null}
      {job.state === "failed" && !job.retriedBy && !job.cancelledAfterFailure ? (
        <Confirmed job={job} verb="Cancel" what="the job" send={cancel}>
          The job stays failed, but bulk retries then skip it. You can still retry it on this page.
        </Confirmed>
      ) : null}
      <Confirmed job={job} verb="Delete" what="permanently" send={remove}>
        {job.ended === null ? "The job is cancelled first. " : ""}Its inputs, results, steps and
        errors are deleted, and so are its children and retries. This cannot be undone.
        {otherRunsText(job)}
        {job.undos ? " Its undo is deleted too, even if it has not run." : ""}
        {job.callerId === undefined ? "" : " Its caller’s id can then be reused for a new job."}
      </Confirmed>
    </span>
  );
}

/** It needs no confirmation, because a job that is refused again is only parked again. */
async function release(job: string): Promise<void> {
  const [item] = (await client.releaseJobs({ ids: [job] })).items;
  if (item?.ok === false) throw new SkeinError("conflict", item.message ?? "", { hint: "" });
}

function cancelText({ undoOf }: JobView): string {
  const undo = undoOf
    ? "This job is an undo, so cancelling it leaves the work unreversed."
    : "If a started task has an undo, the undo then runs.";
  return `Running tasks are stopped, and waiting tasks never start. ${undo}`;
}

function otherRunsText({ retriedBy, retryOf, callerId }: JobView): string {
  const later = retriedBy
    ? ` Its retry ${shortId(retriedBy)} is deleted even if it has succeeded.`
    : "";
  const earlier = retryOf && callerId ? ` Its original ${shortId(retryOf)} is deleted too.` : "";
  return later + earlier;
}

/** Only the response has the warnings, so the retry's own page cannot show them. */
function RetryWarnings({ retry: { id, warnings = [] } }: { readonly retry: JobView }) {
  return (
    <Outcome tone="warn" headline="The retry was created." job={id}>
      {warnings.map((text) => (
        <p key={text}>
          <Prose text={text} />
        </p>
      ))}
    </Outcome>
  );
}

/** Only a named job of one task can get another time, and a wait that has begun keeps its deadline. */
function waitsForTime(job: JobView, now: number): boolean {
  if (job.app === undefined || job.tasks !== 1 || job.suspended || job.asks || job.parked)
    return false;
  const isDelayed = job.counts.waiting > 0 && job.due !== undefined && Date.parse(job.due) > now;
  return isDelayed || job.counts.backoff > 0;
}

function Confirmed(props: {
  readonly job: JobView;
  readonly verb: string;
  readonly what: string;
  readonly send: () => Promise<unknown>;
  readonly children: ReactNode;
}) {
  const { job, verb, what, send, children } = props;
  return (
    <ConfirmButton title={`${verb} ${jobName(job)}`} text={verb}>
      {(close) => (
        <Confirm verb={`${verb} ${what}`} isFinal send={send} onClose={close}>
          <p>{children}</p>
        </Confirm>
      )}
    </ConfirmButton>
  );
}
