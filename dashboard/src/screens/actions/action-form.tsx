// The frame that the forms of all actions share: the equivalent command, errors, buttons and the outcome.

import { useEffect, useRef, type MouseEvent, type ReactNode } from "react";
import { Command, messageOf } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";
import { CloseButton, JobButton } from "./action-dialog.tsx";
import { isUnknown, type Sending } from "./sending.ts";

export function ActionForm(props: {
  readonly verb: string;
  /** Undefined while the fields are invalid or incomplete. Nothing can be sent then. */
  readonly request: { readonly command: string | undefined; readonly send: () => void } | undefined;
  readonly sending: Pick<Sending<unknown>, "isBusy" | "isInDoubt" | "error">;
  /** What the user needs to know after a try that got no response. */
  readonly warning: ReactNode;
  readonly children: ReactNode;
}) {
  const { verb, request, sending, warning, children } = props;
  const { isBusy, isInDoubt, error } = sending;
  return (
    <form
      className="action-form"
      onClickCapture={ignoreSecondClick}
      onSubmit={(event) => {
        event.preventDefault();
        request?.send();
      }}
      onKeyDown={(event) => {
        if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) request?.send();
      }}
    >
      {children}
      {request?.command ? (
        <div className="field">
          <span className="note">The equivalent command</span>
          <Command text={request.command} />
        </div>
      ) : null}
      {error === undefined || isBusy ? null : <Failure error={error} />}
      {isInDoubt ? <p className="caution">{warning}</p> : null}
      <footer>
        <CloseButton>Go back</CloseButton>
        {/* A disabled button would lose the focus. */}
        <button type="submit" className="primary" aria-disabled={isBusy || !request}>
          {isBusy ? "Sending …" : verb}
        </button>
      </footer>
    </form>
  );
}

function Failure({ error }: { readonly error: unknown }) {
  return (
    <p className="error-note" role="alert">
      <b>{isUnknown(error) ? "The outcome is unknown." : "The request was refused."}</b>{" "}
      <Prose text={messageOf(error)} />
    </p>
  );
}

/** It replaces the form, and takes over the focus. */
export function Outcome(props: {
  readonly tone: "ok" | "warn" | "bad";
  readonly headline: string;
  readonly job: string;
  /** A further button. */
  readonly next?: ReactNode;
  readonly children: ReactNode;
}) {
  const { tone, headline, job, next, children } = props;
  const ref = useRef<HTMLDivElement>(null);
  useEffect(() => ref.current?.focus(), []);
  return (
    <div className="action-form" onClickCapture={ignoreSecondClick}>
      <div className="outcome" role="status" tabIndex={-1} ref={ref}>
        <b className={`tone-${tone}`}>{headline}</b>
        {children}
      </div>
      <footer>
        <JobButton job={job}>Open the job</JobButton>
        <CloseButton>Done</CloseButton>
        {next}
      </footer>
    </div>
  );
}

/** The second click of a double click lands on whatever the first one has put under the pointer. */
function ignoreSecondClick(event: MouseEvent): void {
  const isOnButton = event.target instanceof Element && event.target.closest("button, a");
  if (event.detail < 2 || !isOnButton) return;
  event.preventDefault();
  event.stopPropagation();
}
