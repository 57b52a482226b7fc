// Retries a job from one of its steps, as `skein job retry --from` does (Q15). Only the master knows which steps
// succeeded after that one, so the form asks about them once the master has named them.

import { useEffect, useState } from "react";
import type { JobView } from "../../../../src/client/index.ts";
import { pathOf } from "../../../../src/client/paths.ts";
import { SkeinError } from "../../../../src/protocol/errors.ts";
import { plural, shortId } from "../../../../src/text/format.ts";
import { useAccess } from "../../api/access.ts";
import { client } from "../../api/client.ts";
import { useSteps, useTasks } from "../../api/queries.ts";
import { messageOf, Name } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";
import { ActionButton } from "./action-dialog.tsx";
import { ActionForm, Outcome } from "./action-form.tsx";
import { commandOf } from "./commands.ts";
import { useJobForAction } from "./job-for-action.ts";
import { jobName } from "./objects.ts";
import { needsForce, RiskChoice } from "./retry-button.tsx";
import { forgetKey, keyFor, useSending } from "./sending.ts";

const titleOf = (job: JobView) => `Retry ${jobName(job)} from a step`;

/** A job of several tasks has only `RetryFromAnyStep`, because `step` may belong to one that has succeeded. */
export function RetryFromStep({ job: id, step }: { readonly job: string; readonly step: string }) {
  const { maySubmit, mayChange } = useAccess();
  const job = useJobForAction(id, maySubmit);
  if (!job || !mayChange(job) || job.tasks !== 1 || !hasOneTaskToRetry(job)) return null;
  return (
    <ActionButton
      title={titleOf(job)}
      label={`Retry from here: ${step}`}
      form={<RetryForm job={job} steps={[step]} first={step} />}
    >
      Retry from here
    </ActionButton>
  );
}

export function RetryFromAnyStep({ job }: { readonly job: JobView }) {
  const isOffered = useAccess().mayChange(job) && hasOneTaskToRetry(job);
  const found = useTasks(job.id, "state:failed,cancelled", isOffered && job.tasks > 1);
  const task = job.tasks === 1 ? 0 : found.data?.pages[0]?.items[0]?.task;
  return isOffered && task !== undefined ? <StepsOfTask job={job} task={task} /> : null;
}

function hasOneTaskToRetry({ ended, retriedBy, kind, gang, counts, incomplete }: JobView): boolean {
  if (incomplete) return false;
  if (ended === null || retriedBy !== undefined || kind !== "function" || gang) return false;
  return counts.failed + counts.cancelled === 1;
}

function StepsOfTask({ job, task }: { readonly job: JobView; readonly task: number }) {
  const items = useSteps(job.id, task).data?.items ?? [];
  const first = items.findLast(({ state }) => state !== "done") ?? items.at(-1);
  if (!first) return null;
  const steps = [...new Set(items.map(({ name }) => name))];
  return (
    <ActionButton
      title={titleOf(job)}
      appearance="regular"
      form={<RetryForm job={job} steps={steps} first={first.name} />}
    >
      Retry from a step
    </ActionButton>
  );
}

type Later = "keep" | "repeat";
type Start = { readonly fromStart: true } | { readonly from: string; readonly later?: Later };
type Mode = Start & { readonly force?: true };

/** The choices so far. A refusal may add a question, and a changed choice drops the answers that came after it. */
interface Choices {
  readonly from: string;
  readonly asked?: { readonly steps: readonly string[]; readonly later?: Later } | undefined;
  readonly risk?: { readonly text: string; readonly isAccepted: boolean };
}

function modeOf({ from, asked, risk }: Choices, isUndone: boolean): Mode {
  const force = risk?.isAccepted && { force: true as const };
  if (isUndone) return { fromStart: true, ...force };
  return { from, ...(asked?.later && { later: asked.later }), ...force };
}

function RetryForm(props: {
  readonly job: JobView;
  readonly steps: readonly string[];
  readonly first: string;
}) {
  // An undo may finish while the dialog is open.
  const job = useJobForAction(props.job.id, true) ?? props.job;
  const [choices, choose] = useState<Choices>({ from: props.first });
  const { from, asked, risk } = choices;
  const sending = useSending<Retried>();
  if (sending.outcome) return <RetryOutcome {...sending.outcome} />;
  const undo = job.undos?.items[0];
  const mode = modeOf(choices, undo !== undefined);
  const send = () =>
    retry(job, mode).catch((error: unknown) => {
      const steps = laterStepsIn(error);
      if (steps) choose({ from, asked: { steps } });
      if (needsForce(error))
        choose({ from, asked, risk: { text: messageOf(error), isAccepted: false } });
      throw error;
    });
  const words = [...optionsOf(mode), ...(mode.force ? ["--force"] : [])];
  const request = {
    command: commandOf("job retry", [job.id], words),
    send: () => sending.send(send),
  };
  const isQuestion = laterStepsIn(sending.error) ?? needsForce(sending.error);
  const isUndecided = (asked !== undefined && !asked.later) || risk?.isAccepted === false;
  const isComplete = (!undo || undo.state === "succeeded") && !isUndecided;
  // Another choice would create a second retry beside the one that may exist.
  const isFixed = sending.isBusy || (sending.isInDoubt && !isUndecided);
  return (
    <ActionForm
      verb={undo ? "Retry from the start" : "Retry"}
      request={isComplete && (!job.retryRefused || sending.isInDoubt) ? request : undefined}
      sending={isQuestion ? { ...sending, error: undefined } : sending}
      warning="The retry may exist. It is safe to send the same request again, because it creates only one job."
    >
      {job.retryRefused ? (
        <p className="tone-warn">
          <Prose text={job.retryWarning} />
        </p>
      ) : null}
      {undo?.state === "succeeded" ? <Undone /> : null}
      <fieldset hidden={undo !== undefined} disabled={isFixed}>
        <StepChoice steps={props.steps} from={from} onChoose={(step) => choose({ from: step })} />
        {asked ? (
          <LaterChoice
            {...asked}
            onChoose={(later) => choose({ from, asked: { ...asked, later } })}
          />
        ) : null}
      </fieldset>
      {risk ? (
        <RiskChoice
          {...risk}
          isFixed={isFixed}
          onChange={(isAccepted) => choose({ ...choices, risk: { ...risk, isAccepted } })}
        />
      ) : null}
    </ActionForm>
  );
}

const laterStepsIn = (error: unknown) =>
  error instanceof SkeinError ? error.details.laterSteps : undefined;

function optionsOf(mode: Mode): string[] {
  if ("fromStart" in mode) return ["--from-start"];
  return ["--from", mode.from, ...(mode.later ? ["--later", mode.later] : [])];
}

function Undone() {
  return (
    <p>
      This job was undone, so its finished steps are no longer valid. It can be retried only from
      the start, which runs all steps again with new keys.
    </p>
  );
}

function StepChoice(props: {
  readonly steps: readonly string[];
  readonly from: string;
  readonly onChoose: (step: string) => void;
}) {
  const { steps, from, onChoose } = props;
  return (
    <>
      {steps.length > 1 ? (
        <label className="field">
          Step
          <select value={from} onChange={(event) => onChoose(event.target.value)}>
            {steps.map((name) => (
              <option key={name} value={name}>
                {name}
              </option>
            ))}
          </select>
        </label>
      ) : null}
      <p>
        A new job runs <b>“{from}”</b> again. It reuses the steps that finished before it, and keeps
        the events that have arrived.
      </p>
    </>
  );
}

const laterLabels = {
  keep: "Keep them: the new job reuses their values.",
  repeat: "Repeat them: they run again with new keys, so their effects happen again.",
};

function LaterChoice(props: {
  readonly steps: readonly string[];
  readonly later?: Later | undefined;
  readonly onChoose: (later: Later) => void;
}) {
  const { steps, later, onChoose } = props;
  const question = `The retry needs a decision, because ${plural(steps.length, "later step")} succeeded or may have taken effect:`;
  return (
    <div className="caution later" role="radiogroup" aria-label="Later steps">
      <b role="alert">{question}</b>
      <ul className="row" tabIndex={0} aria-label="Steps that succeeded later">
        {steps.map((name) => (
          <li key={name} className="label">
            <Name text={name} />
          </li>
        ))}
      </ul>
      {(["keep", "repeat"] as const).map((one) => (
        <label key={one} className="check">
          <input type="radio" name="later" checked={later === one} onChange={() => onChoose(one)} />
          {laterLabels[one]}
        </label>
      ))}
    </div>
  );
}

interface Retried {
  readonly job: JobView;
  readonly mode: Mode;
  readonly subject: string;
  /** The original had its only retry before this request, and the master has returned that one. */
  readonly existed: boolean;
}

async function retry({ id }: JobView, mode: Mode): Promise<Retried> {
  const { retriedBy } = await client.job(id);
  const body = JSON.stringify(mode);
  const subject = `retry ${id} ${body}`;
  // The client's own method has a new key for each call. The response is trusted, as it is there.
  const job = (await client.request({
    method: "POST",
    path: pathOf("retryJob", { job: id }),
    body,
    key: keyFor(subject),
  })) as JobView;
  return { job, mode, subject, existed: retriedBy !== undefined };
}

function RetryOutcome({ job, mode, subject, existed }: Retried) {
  useEffect(() => forgetKey(subject), [subject]);
  if (existed) {
    return (
      <Outcome tone="warn" headline="The job has already been retried." job={job.id}>
        <p>
          Its only retry is job <code>{shortId(job.id)}</code>, which an earlier request created.
          This request changed nothing.
        </p>
      </Outcome>
    );
  }
  const warnings = job.warnings ?? [];
  return (
    <Outcome tone="ok" headline="The retry was created." job={job.id}>
      <p>
        Job <code>{shortId(job.id)}</code> runs from{" "}
        {"from" in mode ? `“${mode.from}”` : "the start"}.
      </p>
      {job.state === "cancelled" ? (
        <p className="tone-warn">It was cancelled: {job.reason}</p>
      ) : null}
      {warnings.map((text) => (
        <p key={text} className="tone-warn">
          <Prose text={text} />
        </p>
      ))}
    </Outcome>
  );
}
