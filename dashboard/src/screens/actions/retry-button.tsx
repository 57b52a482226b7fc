// Retries a job by its id. If the master refuses because an effect may repeat, its reason becomes the question, so
// `force` is sent only after a person has read what it accepts.

import { useState, type ReactNode } from "react";
import { SkeinError } from "../../../../src/protocol/errors.ts";
import { Dialog, DialogFooter } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";

export function needsForce(error: unknown): boolean {
  return error instanceof SkeinError && error.details.needsForce === true;
}

export function RetryButton(props: {
  readonly retry: (force: boolean) => Promise<void>;
  readonly children: ReactNode;
}) {
  const [risk, setRisk] = useState<string>();
  const [trouble, setTrouble] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const close = () => setRisk(undefined);
  const send = (force: boolean) => {
    setBusy(true);
    setTrouble(undefined);
    void props
      .retry(force)
      .then(close, (error: unknown) => (needsForce(error) ? setRisk : setTrouble)(messageOf(error)))
      .finally(() => setBusy(false));
  };
  return (
    <>
      {trouble === undefined || risk !== undefined ? null : (
        <span className="tone-bad" role="alert">
          {trouble}
        </span>
      )}
      <button type="button" className="primary" disabled={isBusy} onClick={() => send(false)}>
        {props.children}
      </button>
      <Dialog title="Retry this job" open={risk !== undefined} onClose={close}>
        <p>
          <Prose text={risk ?? ""} />
        </p>
        <DialogFooter trouble={trouble} onClose={close}>
          <button type="button" className="danger" disabled={isBusy} onClick={() => send(true)}>
            Retry anyway
          </button>
        </DialogFooter>
      </Dialog>
    </>
  );
}

/** The same question inside a form. */
export function RiskChoice(props: {
  readonly text: string;
  readonly isAccepted: boolean;
  readonly isFixed: boolean;
  readonly onChange: (isAccepted: boolean) => void;
}) {
  return (
    <div className="doubt later">
      <p role="alert">
        <Prose text={props.text} />
      </p>
      <label className="check">
        <input
          type="checkbox"
          checked={props.isAccepted}
          disabled={props.isFixed}
          onChange={({ target }) => props.onChange(target.checked)}
        />
        Retry anyway
      </label>
    </div>
  );
}
