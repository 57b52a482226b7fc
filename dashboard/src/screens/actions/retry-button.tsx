// Retries a job by its id. If the master refuses because an effect may repeat, its reason becomes the question, so
// `force` is sent only after a person has read what it accepts.

import { useState, type ReactNode } from "react";
import { SkeinError } from "../../../../src/protocol/errors.ts";
import { Dialog } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";
import { ChangeButton, Confirm } from "./change-buttons.tsx";

export function needsForce(error: unknown): boolean {
  return error instanceof SkeinError && error.details.needsForce === true;
}

export function RetryButton(props: {
  readonly title: string;
  readonly retry: (key: string, force: boolean) => Promise<void>;
  readonly children: ReactNode;
}) {
  const { title, retry, children } = props;
  const [risk, setRisk] = useState<string>();
  const close = () => setRisk(undefined);
  const send = (key: string) =>
    retry(key, false).catch((error: unknown) => {
      if (!needsForce(error)) throw error;
      setRisk(messageOf(error));
    });
  return (
    <>
      <ChangeButton appearance="primary" send={send}>
        {children}
      </ChangeButton>
      <Dialog title={title} open={risk !== undefined} onClose={close}>
        <Confirm verb="Retry anyway" isFinal send={(key) => retry(key, true)} onClose={close}>
          <p>
            <Prose text={risk} />
          </p>
        </Confirm>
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
    <div className="caution later">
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
