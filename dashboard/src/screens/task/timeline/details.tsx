// What a click on a row of a timeline reveals: its times, its value or error, and its log lines.

import { Link } from "@tanstack/react-router";
import type { JobView } from "../../../../../src/client/index.ts";
import type { StepView } from "../../../../../src/protocol/apps/step-views.ts";
import { fileOf } from "../../../../../src/protocol/data/values.ts";
import { shortId } from "../../../../../src/text/format.ts";
import { exactTime } from "../../../ui/format.ts";
import { LogView } from "../../../ui/log-view.tsx";
import { Fact, Name } from "../../../ui/parts.tsx";
import { RetryFromStep } from "../../actions/retry-from-step.tsx";
import { Download } from "../task-files.tsx";
import { jsonOf, Value } from "../value.tsx";
import type { Row } from "./row.ts";
import { applicationStack } from "../../../../../src/display/stack-text.ts";
import { FullStack } from "../stack.tsx";

/** The task that a timeline shows. */
export interface Owner {
  readonly job: JobView;
  readonly task: number;
}

export function Details({ row, owner }: { readonly row: Row; readonly owner: Owner }) {
  const { about, step, attempt, error } = row;
  const { job, task } = owner;
  // Only a worker that times its steps also marks their log lines.
  const logStep = row.ms === undefined ? undefined : step?.name;
  return (
    <div className="flow-details">
      {about === undefined ? null : <p>{about}</p>}
      <Facts row={row} retryOf={job.retryOf} />
      {error ? <Thrown row={row} error={error} /> : null}
      {step && !error ? <Recorded step={step} /> : null}
      {attempt ? (
        <>
          <h3>{logStep === undefined ? `Output of attempt ${attempt.attempt}` : "Output"}</h3>
          {step && logStep === undefined ? (
            <p className="note">This attempt did not record which step wrote each line.</p>
          ) : null}
          <LogView job={job.id} task={task} attempt={attempt} step={logStep} />
        </>
      ) : null}
      {step ? (
        <div className="actions">
          <RetryFromStep job={job.id} step={step.name} />
        </div>
      ) : null}
    </div>
  );
}

function Facts({ row, retryOf }: { readonly row: Row; readonly retryOf: string | null }) {
  const { kind, state, from, to, ms, step, attempt, version } = row;
  if (step?.inherited && retryOf !== null) {
    return (
      <p>
        It was inherited from job{" "}
        <Link to="/jobs/$job" params={{ job: retryOf }}>
          <code>{shortId(retryOf)}</code>
        </Link>
        , and did not run again.
      </p>
    );
  }
  const hasArrived = kind === "event" && state === "done";
  const end = hasArrived ? "Arrived" : ms === undefined ? "Recorded" : "Ended";
  return (
    <dl className="facts">
      {ms === undefined ? null : <Fact name="Began">{exactTime(from)}</Fact>}
      {row.isOpen ? null : <Fact name={end}>{exactTime(to)}</Fact>}
      {step?.until === undefined ? null : <Fact name="Deadline">{exactTime(step.until)}</Fact>}
      {step?.parent === undefined ? null : (
        <Fact name="Inside step">
          <Name text={step.parent} />
        </Fact>
      )}
      {attempt ? (
        <Fact name="Attempt">
          {attempt.attempt} on <Name text={attempt.worker} />
        </Fact>
      ) : null}
      {version === undefined ? null : (
        <Fact name="Version">
          <Name text={version} />
        </Fact>
      )}
    </dl>
  );
}

function Thrown({ row, error }: { readonly row: Row; readonly error: NonNullable<Row["error"]> }) {
  const { name, message, hint, cause } = error;
  const title = `${name}: ${message}`;
  // The record of a try that is retried has no stack, but the attempt that it failed has the same error.
  const ofAttempt = row.attempt?.error as Partial<typeof error> | null | undefined;
  const isSame = ofAttempt?.name === name && ofAttempt.message?.startsWith(message) === true;
  const stack = error.stack ?? (isSame ? ofAttempt.stack : undefined) ?? "";
  const lines = [
    ...(stack.includes(message) && stack !== "" ? [] : [title]),
    ...(stack === "" ? [] : [stack]),
    ...(cause && !stack.includes(cause.message)
      ? [`caused by: ${cause.name}: ${cause.message}`]
      : []),
  ];
  const text = lines.join("\n");
  const own = applicationStack(text);
  return (
    <>
      <Value name="Error" text={own ?? text} />
      {hint ? <Value name="Hint" text={hint} /> : null}
      {own === undefined ? null : <FullStack text={text} />}
    </>
  );
}

function Recorded({ step }: { readonly step: StepView }) {
  const { kind, state, value, stored, unrecorded } = step;
  if (unrecorded !== undefined)
    return <p dir="auto">Its value could not be recorded: {unrecorded}</p>;
  if (stored) {
    const file = fileOf({ $skein: "File", name: "value", encoding: "json", ...stored });
    return (
      <>
        <h3>Value, which is too large to show</h3>
        <ul className="files">{file ? <Download file={file} /> : null}</ul>
      </>
    );
  }
  if (value === undefined && (kind !== "step" || state !== "done")) return null;
  return <Value name="Value" text={jsonOf(value)} />;
}
