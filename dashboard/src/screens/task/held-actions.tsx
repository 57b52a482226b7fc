// The buttons for held tasks: Retry and Cancel.

import { SkeinError } from "../../../../src/protocol/errors.ts";
import { count, listed, plural, shortId } from "../../../../src/text/format.ts";
import { client } from "../../api/client.ts";
import { ChangeButton, Confirm, ConfirmButton } from "../actions/change-buttons.tsx";
import { sendWithKey } from "../actions/send-once.ts";
import { isUnknown } from "../actions/sending.ts";

/** Retry needs no confirmation, because a task that fails again is only held again. */
export function HeldActions(props: {
  readonly job: string;
  readonly tasks: readonly number[];
  readonly onDone?: () => void;
}) {
  const { job, tasks, onDone } = props;
  const retry = (key: string) =>
    eachOf(tasks, (task) =>
      sendWithKey(`${key}-${task}`, "retryTask", { params: { job, task } }),
    ).then(onDone);
  const reason = "cancelled in the dashboard";
  const cancel = () =>
    eachOf(tasks, (task) => client.cancelTask(job, task, { reason })).then(onDone);
  const numbers = listed(tasks.map(String));
  const title = `Cancel ${tasks.length === 1 ? "task" : "tasks"} ${numbers} of job ${shortId(job)}`;
  return (
    <span className="actions">
      <ChangeButton appearance="primary" send={retry}>
        Retry
      </ChangeButton>
      <ConfirmButton title={title} text="Cancel">
        {(close) => (
          <Confirm
            verb={`Cancel ${plural(tasks.length, "task")}`}
            isFinal
            send={cancel}
            onClose={close}
          >
            <p>
              A cancelled task cannot be retried in this job, and the job can no longer succeed.
            </p>
          </Confirm>
        )}
      </ConfirmButton>
    </span>
  );
}

/** Calls for one task after the other. A refusal does not stop the rest, but a lost response does. */
async function eachOf(tasks: readonly number[], call: (task: number) => Promise<unknown>) {
  const refusals: SkeinError[] = [];
  const note = (error: unknown) => {
    if (!(error instanceof SkeinError) || isUnknown(error)) throw error;
    refusals.push(error);
  };
  // oxlint-disable-next-line no-await-in-loop -- a person has chosen them one by one, so they are few
  for (const task of tasks) await call(task).catch(note);
  const [first] = refusals;
  if (!first) return;
  const more = refusals.length > 1 ? ` ${count(refusals.length - 1)} more also failed.` : "";
  throw new SkeinError(first.code, first.message + more, { hint: first.hint });
}
