// The two kinds of button that change something: one acts at once, and one asks first. Both show their progress, ignore
// a double click, and tell a refusal from a lost response. `send` must be safe to repeat (send-once.ts).

import { useEffect, useState, useSyncExternalStore, type ReactNode } from "react";
import { freshness } from "../../api/freshness.ts";
import { Dialog, DialogFooter } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";
import { isUnknown, useSending, type Sending } from "./sending.ts";

type Send = (key: string) => Promise<unknown>;

/** Undefined unless the latest try has failed. */
export function failureOf({ error, isBusy }: Pick<Sending<unknown>, "error" | "isBusy">) {
  if (error === undefined || isBusy) return undefined;
  const prefix = isUnknown(error) ? "The outcome is unknown, and it is safe to try again. " : "";
  return prefix + messageOf(error);
}

export function ChangeButton(props: {
  readonly send: Send;
  readonly label?: string;
  readonly appearance?: "primary";
  readonly children: ReactNode;
}) {
  const sending = useSending();
  useResetAfterUnknown(sending);
  const failure = failureOf(sending);
  return (
    <>
      {failure === undefined ? null : (
        <span className="tone-bad" role="alert">
          <Prose text={failure} />
        </span>
      )}
      <button
        type="button"
        className={props.appearance}
        aria-label={props.label}
        aria-disabled={sending.isBusy}
        onClick={({ detail }) => detail > 1 || sending.send(props.send)}
      >
        {sending.isBusy ? "Working …" : props.children}
      </button>
    </>
  );
}

/** Long enough to read the message, and for the page to refetch. */
const settleMs = 5_000;

/** Once the masters respond again, the page itself shows whether the change was made. */
function useResetAfterUnknown({ error, isBusy, reset }: Sending<unknown>): void {
  const isCut = useSyncExternalStore(freshness.subscribe, () => !!freshness.get().cutSince);
  useEffect(() => {
    if (isCut || isBusy || error === undefined || !isUnknown(error)) return undefined;
    const timer = setTimeout(reset, settleMs);
    return () => clearTimeout(timer);
  }, [error, isBusy, isCut]);
}

/** Its dialog ends with the button, so give it a `key` if its object can be replaced while it stays. */
export function ConfirmButton(props: {
  /** It names the object. */
  readonly title: string;
  readonly text: string;
  readonly label?: string;
  /** Renders a `Confirm`, whose fields and errors are reset each time. */
  readonly children: (close: () => void) => ReactNode;
}) {
  const [asks, setAsks] = useState(false);
  const close = () => setAsks(false);
  return (
    <>
      <button type="button" aria-label={props.label} onClick={() => setAsks(true)}>
        {props.text}
      </button>
      <Dialog title={props.title} open={asks} onClose={close}>
        {props.children(close)}
      </Dialog>
    </>
  );
}

/** The content of a dialog that asks before a change. It closes the dialog once the change is made. */
export function Confirm(props: {
  readonly verb: string;
  /** It destroys something. */
  readonly isFinal?: boolean;
  readonly send: Send;
  readonly onClose: () => void;
  readonly children: ReactNode;
}) {
  const { verb, isFinal, send, onClose, children } = props;
  const sending = useSending();
  const { isBusy, isInDoubt } = sending;
  return (
    <form
      className="confirm"
      onSubmit={(event) => {
        event.preventDefault();
        sending.send((key) => send(key).then(onClose));
      }}
    >
      {children}
      <DialogFooter failure={failureOf(sending)} hasBegun={isBusy || isInDoubt} onClose={onClose}>
        {/* A disabled button would lose the focus. */}
        <button type="submit" className={isFinal ? "danger" : "primary"} aria-disabled={isBusy}>
          {isBusy ? "Working …" : verb}
        </button>
      </DialogFooter>
    </form>
  );
}
