// The buttons of a job: run now, retry, release, enqueue again, cancel and delete.

import { useQueryClient } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useState, type ReactNode } from "react";
import type { JobView } from "../../../../src/client/index.ts";
import { count, plural, shortId } from "../../../../src/protocol/text.ts";
import { client, untilDone } from "../../api/client.ts";
import { Dialog, DialogFooter } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { useActionDialog } from "../actions/action-dialog.tsx";
import { Outcome } from "../actions/action-form.tsx";
import { EnqueueAgain } from "../actions/enqueue-task.tsx";
import { RetryButton } from "../actions/retry-button.tsx";
import { RetryFromAnyStep } from "../actions/retry-from-step.tsx";

export function Actions({ job, now }: { readonly job: JobView; readonly now: number }) {
  const { isBusy, trouble, attempt } = useAttempt();
  const queries = useQueryClient();
  const navigate = useNavigate();
  const show = useActionDialog();
  const refresh = () => queries.invalidateQueries({ queryKey: ["job", job.id] });
  const again = job.counts.failed + job.counts.cancelled;
  const left = job.tasks - again - job.counts.succeeded;
  // An undo that has not succeeded comes first, and rules out a retry.
  const undo = job.ended === null ? undefined : job.undos?.items[0];
  const isBarred =
    job.retriedBy ?? job.incomplete ?? job.retryRefused ?? (undo && undo.state !== "succeeded");
  const retried = job.ended === null ? (job.asks?.tasks ?? 0) : isBarred ? 0 : again;
  const retry = async (force = false) => {
    const how = { ...(undo && { fromStart: true }), ...(force && { force }) };
    const next = await client.retryJob(job.id, { ...untilDone, ...how });
    // The dialog of a forced retry has already shown its risks.
    const hasNews = next.warnings && !force;
    if (hasNews) show({ title: "Retry", form: <RetryWarnings retry={next} /> });
    if (hasNews || next.id === job.id) await refresh();
    else await navigate({ to: "/jobs/$job", params: { job: next.id } });
  };
  const runNow = () => client.changeJob(job.id, { at: "now" }).then(refresh);
  const cancel = () =>
    client.cancelJob(job.id, { reason: "cancelled in the dashboard" }).then(refresh);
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
      {trouble}
      {waitsForTime(job, now) ? (
        <button type="button" className="primary" disabled={isBusy} onClick={() => attempt(runNow)}>
          Run now
        </button>
      ) : null}
      {retried > 0 ? (
        // An open question must not carry over to another job, as with the browser's back button.
        <RetryButton key={job.id} retry={retry}>
          Retry {plural(retried, "task")}
          {undo ? " from the start" : ""}
        </RetryButton>
      ) : null}
      {job.parked ? <Release job={job.id} refresh={refresh} /> : null}
      <RetryFromAnyStep job={job} />
      <EnqueueAgain job={job} />
      {job.ended === null ? (
        <Confirmed verb="Cancel" what={plural(left, "task")} act={cancel}>
          {count(left)} of {plural(job.tasks, "task")} {left === 1 ? "has" : "have"} not finished.{" "}
          {cancelText(job)}
        </Confirmed>
      ) : null}
      <CancelFailed job={job} act={cancel} />
      <Confirmed verb="Delete" what="permanently" act={remove}>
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
function Release({
  job,
  refresh,
}: {
  readonly job: string;
  readonly refresh: () => Promise<void>;
}) {
  const { isBusy, trouble, attempt } = useAttempt();
  const release = async () => {
    const [item] = (await client.releaseJobs({ ids: [job] })).items;
    if (item?.ok === false) throw new Error(item.message);
    await refresh();
  };
  return (
    <>
      {trouble}
      <button type="button" disabled={isBusy} onClick={() => attempt(release)}>
        Release
      </button>
    </>
  );
}

function CancelFailed({ job, act }: { readonly job: JobView; readonly act: () => Promise<void> }) {
  if (job.state !== "failed" || job.retriedBy || job.cancelledAfterFailure) return null;
  return (
    <Confirmed verb="Cancel" what="the job" act={act}>
      The job stays failed, but bulk retries then skip it. You can still retry it on this page.
    </Confirmed>
  );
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
        <p key={text}>{text}</p>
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

/** A button that asks first. The dialog shows a refusal itself, because it covers the page. */
function Confirmed(props: {
  readonly verb: string;
  readonly what: string;
  readonly act: () => Promise<void>;
  readonly children: ReactNode;
}) {
  const { verb, what, act, children } = props;
  const [asks, setAsks] = useState(false);
  const { isBusy, trouble, attempt } = useAttempt();
  const close = () => setAsks(false);
  return (
    <>
      <button type="button" onClick={() => setAsks(true)}>
        {verb}
      </button>
      <Dialog title={`${verb} this job`} open={asks} onClose={close}>
        <p>{children}</p>
        {trouble}
        <DialogFooter onClose={close}>
          <button
            type="button"
            className="danger"
            disabled={isBusy}
            onClick={() => attempt(() => act().then(close))}
          >
            {verb} {what}
          </button>
        </DialogFooter>
      </Dialog>
    </>
  );
}

function useAttempt() {
  const [message, setMessage] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const attempt = (what: () => Promise<void>) => {
    setMessage(undefined);
    setBusy(true);
    void what()
      .catch((error: unknown) => setMessage(messageOf(error)))
      .finally(() => setBusy(false));
  };
  const trouble =
    message === undefined ? null : (
      <span className="tone-bad" role="alert">
        {message}
      </span>
    );
  return { isBusy, trouble, attempt };
}
