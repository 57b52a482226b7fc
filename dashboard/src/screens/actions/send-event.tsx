// Sends an event to a job. A task keeps only the first event of a name, so a repeated request changes nothing (Q4).

import { useMemo, useState } from "react";
import type { Client } from "../../../../src/client/index.ts";
import { pathOf } from "../../../../src/client/paths.ts";
import { flowLimits } from "../../../../src/protocol/limits/flows.ts";
import type { EventOutcome } from "../../../../src/protocol/model/steps.ts";
import { shortId } from "../../../../src/text/format.ts";
import { useAccess } from "../../api/access.ts";
import { client } from "../../api/client.ts";
import { Name } from "../../ui/parts.tsx";
import { ActionButton } from "./action-dialog.tsx";
import { ActionForm, Outcome } from "./action-form.tsx";
import { commandOf } from "./commands.ts";
import { useJobForAction } from "./job-for-action.ts";
import { checkJson, type CheckedJson } from "./json-check.ts";
import { JsonField } from "./json-field.tsx";
import { compareKept, textOfView } from "./json-view.ts";
import { useSending } from "./sending.ts";

interface Target {
  readonly job: string;
  readonly task: number;
  readonly name: string;
}

export function SendEvent({ appearance, ...target }: Target & { readonly appearance?: "primary" }) {
  const { maySubmit, mayOperate, mayChange } = useAccess();
  // An operator may change any job, so a list of jobs costs an operator no request.
  const job = useJobForAction(target.job, maySubmit && !mayOperate);
  if (job ? !mayChange(job) || job.ended !== null : !mayOperate) return null;
  return (
    <ActionButton title="Send an event" appearance={appearance} form={<EventForm {...target} />}>
      Send <Name text={`“${target.name}”`} />
    </ActionButton>
  );
}

/** The names of the events that a suspended task waits for, if the user may send them. */
export function useEventsToSend(id: string, task: number): string[] {
  const { maySubmit, mayChange } = useAccess();
  const job = useJobForAction(id, maySubmit);
  if (job?.suspended?.task !== task || !mayChange(job)) return [];
  return job.suspended.waits.filter(({ kind }) => kind === "event").map(({ name }) => name);
}

function EventForm(target: Target) {
  const { job, task, name } = target;
  const view = useJobForAction(job, true);
  const [text, setText] = useState("");
  const checked = useMemo(() => checkValue(text), [text]);
  const sending = useSending<Sent>();
  if (sending.outcome) return <EventOutcomeView {...target} sent={sending.outcome} />;
  const address = view?.tasks === 1 ? job : `${job}/${task}`;
  const requestOf = (json: string | undefined) => ({
    command: commandOf("job send", [address, name, ...(json === undefined ? [] : [json])]),
    send: () => sending.send(() => send(target, json ?? "true")),
  });
  return (
    <ActionForm
      verb="Send event"
      request={checked.kind === "valid" ? requestOf(checked.json) : undefined}
      sending={sending}
      warning="The event may have arrived. It is safe to send it again, because the job keeps only the first value that arrives."
    >
      <p>
        Send <b>“{name}”</b> to {view?.tasks === 1 ? "" : `task ${task} of `}
        <b>{view?.task ?? "job"}</b>{" "}
        <Name text={view?.callerId && view.callerId !== view.id ? view.callerId : shortId(job)} />.
        An event cannot be changed or taken back.
      </p>
      <JsonField
        label="Value (JSON)"
        help="If you leave it empty, the value is true."
        text={text}
        checked={checked}
        onChange={setText}
      />
    </ActionForm>
  );
}

function checkValue(text: string): CheckedJson {
  const checked = checkJson(text, flowLimits.jobEventBytesMax);
  if (checked.kind === "invalid" || checked.json !== "null") return checked;
  const problem = "An event’s value cannot be null, which ctx.waitFor returns on a timeout.";
  return { kind: "invalid", problem };
}

interface Sent {
  readonly outcome: EventOutcome;
  readonly json: string;
  /** For a duplicate: the value that the task has. It is undefined if that cannot be read. */
  readonly kept?: unknown;
}

async function send({ job, task, name }: Target, json: string): Promise<Sent> {
  // The client's own method would round a long integer. The response is trusted, as it is there.
  const { outcome } = (await client.request({
    method: "POST",
    path: pathOf("sendEvent", { job, name }),
    body: `{"value":${json},"task":${task},"keepFirst":true}`,
  })) as Awaited<ReturnType<Client["sendEvent"]>>;
  if (outcome !== "duplicate") return { outcome, json };
  // The outcome is known, so a failed read must not fail the request.
  const steps = await client.steps(job, { task }).catch(() => undefined);
  const kept = steps?.items.find((one) => one.kind === "event" && one.name === name)?.value;
  return { outcome, json, kept };
}

function EventOutcomeView({ job, name, sent }: Target & { readonly sent: Sent }) {
  const { outcome, json, kept } = sent;
  if (outcome === "accepted") {
    return (
      <Outcome tone="ok" headline="The event was delivered." job={job}>
        <p>The job has received “{name}”.</p>
      </Outcome>
    );
  }
  if (outcome === "late") {
    return (
      <Outcome tone="warn" headline="The event came too late." job={job}>
        <p>The job did not receive “{name}”, because its wait is over or the job has ended.</p>
      </Outcome>
    );
  }
  const verdict = compareKept(kept, json);
  if (verdict === "same") {
    return (
      <Outcome tone="ok" headline="The job already has this event." job={job}>
        <p>It has received “{name}” once, with the same value.</p>
      </Outcome>
    );
  }
  return (
    <Outcome tone="warn" headline="This value was not used." job={job}>
      {verdict === "unknown" ? (
        <p>The job already has the event “{name}”. It keeps the first value, which may differ.</p>
      ) : (
        <>
          <p>The job already has the event “{name}” with another value, and keeps that one:</p>
          <pre tabIndex={0}>{textOfView(kept)}</pre>
        </>
      )}
    </Outcome>
  );
}
