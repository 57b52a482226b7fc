// Says what an enqueue has done: created a job, or found another one and left its input unused.

import { useQuery } from "@tanstack/react-query";
import { useEffect } from "react";
import type { TaskDetailView } from "../../../../src/client/index.ts";
import { endReasons, isEndState } from "../../../../src/protocol/model.ts";
import type { EnqueuedView } from "../../../../src/protocol/routes/enqueue-routes.ts";
import { shortId } from "../../../../src/text/format.ts";
import { client } from "../../api/client.ts";
import { shownState, State } from "../../ui/states.tsx";
import { Outcome } from "./action-form.tsx";
import { ChangeButton } from "./change-buttons.tsx";
import { compareKept, textOfView } from "./json-view.ts";
import { forgetKey } from "./sending.ts";

export interface Wanted {
  readonly task: string;
  readonly id: string;
  /** The page has generated the id, so only an earlier try can have created a job with it. */
  readonly isOwnId: boolean;
  readonly json: string;
}

export interface Enqueued extends Wanted {
  readonly job: EnqueuedView;
  /** For a job that existed: its input. It is undefined if that cannot be read. */
  readonly kept?: unknown;
}

export function EnqueueOutcome(props: Enqueued & { readonly onBack: () => void }) {
  const { task, isOwnId, json, job, kept, onBack } = props;
  const followed = useFollowed(job.jobId);
  useEffect(() => (isOwnId ? forgetKey(`enqueue ${task}`) : undefined), [isOwnId, task]);
  if (job.created || (isOwnId && compareKept(kept, json) === "same")) {
    if (followed?.reason === endReasons.badInput.name)
      return <RefusedInput {...props} refused={followed} />;
    const hasFailed = followed?.state === "failed";
    return (
      <Outcome
        tone={hasFailed ? "bad" : "ok"}
        headline={`The job was enqueued.${hasFailed ? " It has failed." : ""}`}
        job={job.jobId}
      >
        <Progress task={followed} />
      </Outcome>
    );
  }
  const back = (
    <button type="button" onClick={onBack}>
      Back to the form
    </button>
  );
  return (
    <Outcome tone="warn" headline="No new job was created." job={job.jobId} next={back}>
      {job.skipped ? (
        <p>
          Job {shortId(job.jobId)} has the same unique name and has not finished, so this one was
          skipped.
        </p>
      ) : (
        <Existing {...props} />
      )}
      <Progress task={followed} />
    </Outcome>
  );
}

function Existing({ task, id, isOwnId, json, job, kept }: Enqueued) {
  const input = {
    same: "It has the same input.",
    other: "The input that you just sent was not used. The job has another one:",
    unknown: "The input that you just sent was not used, and the job may have another one.",
  };
  const verdict = compareKept(kept, json);
  return (
    <>
      <p>
        {isOwnId
          ? "An earlier try has created the job."
          : `Task ${task} already has a job with the id “${id}”.`}
        {job.state === "cancelled" ? " It was cancelled, and will not run." : ""} {input[verdict]}
      </p>
      {verdict === "other" ? <pre tabIndex={0}>{textOfView(kept)}</pre> : null}
    </>
  );
}

/** The failed job keeps its id, so an id that the user chose is free for the corrected input only once that job is gone. */
function RefusedInput(
  props: Enqueued & { readonly refused: TaskDetailView; readonly onBack: () => void },
) {
  const { id, isOwnId, job, refused, onBack } = props;
  const correct = async () => {
    if (!isOwnId) await client.deleteJob(job.jobId);
    onBack();
  };
  const next = (
    <ChangeButton appearance="primary" send={correct}>
      {isOwnId ? "Correct the input" : "Delete the job and correct the input"}
    </ChangeButton>
  );
  return (
    <Outcome tone="bad" headline="The task has refused the input." job={job.jobId} next={next}>
      <Progress task={refused} />
      <p>
        The job has failed without running.
        {isOwnId ? "" : ` It keeps the id “${id}” until it is deleted.`}
      </p>
    </Outcome>
  );
}

const followMs = 1_000;

/** Only a worker has the task's schema, so a rejected input shows in the job and not in the response. */
function useFollowed(job: string): TaskDetailView | undefined {
  return useQuery({
    queryKey: ["task", job, 0],
    queryFn: ({ signal }) => client.task(job, 0, { signal }),
    refetchInterval: ({ state }) => !(state.data && isEndState(state.data.state)) && followMs,
  }).data;
}

function Progress({ task }: { readonly task: TaskDetailView | undefined }) {
  if (!task) return null;
  const latest = task.attempts.at(-1);
  const reason = task.reason ?? latest?.reason;
  // A slot has written the error. A suspension ends an attempt, but nothing has gone wrong.
  const error = (task.error ?? (reason === "suspended" ? null : latest?.error)) as
    | { readonly name?: string; readonly message?: string; readonly hint?: string }
    | null
    | undefined;
  return (
    <>
      <p className="row">
        Its state: <State state={shownState(task)} />
      </p>
      {error ? (
        <p className="tone-bad">
          {error.name}: {error.message} {error.hint}
        </p>
      ) : null}
    </>
  );
}
