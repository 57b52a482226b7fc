// The buttons for held tasks: Retry and Cancel.

import { useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { count, plural } from "../../../../src/protocol/text.ts";
import { client } from "../../api/client.ts";
import { Dialog, DialogFooter } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";

/** Retry needs no confirmation, because a task that fails again is only held again. */
export function HeldActions(props: {
  readonly job: string;
  readonly tasks: readonly number[];
  readonly onDone?: () => void;
}) {
  const { job, tasks, onDone } = props;
  const [confirms, setConfirms] = useState(false);
  const [trouble, setTrouble] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const queries = useQueryClient();
  const act = async (call: (task: number) => Promise<unknown>) => {
    setBusy(true);
    const troubles = await eachOf(tasks, call);
    const more = troubles.length > 1 ? ` ${count(troubles.length - 1)} more also failed.` : "";
    setTrouble(troubles[0] === undefined ? undefined : troubles[0] + more);
    setConfirms(false);
    if (troubles.length === 0) onDone?.();
    await queries.invalidateQueries({ predicate: ({ queryKey }) => queryKey[1] === job });
    setBusy(false);
  };
  const reason = "cancelled in the dashboard";
  const retry = () => void act((task) => client.retryTask(job, task));
  const cancel = () => void act((task) => client.cancelTask(job, task, { reason }));
  const which = plural(tasks.length, "task");
  return (
    <span className="actions">
      {trouble === undefined ? null : (
        <span className="tone-bad" role="alert">
          {trouble}
        </span>
      )}
      <button type="button" className="primary" disabled={isBusy} onClick={retry}>
        Retry
      </button>
      <button type="button" disabled={isBusy} onClick={() => setConfirms(true)}>
        Cancel
      </button>
      <Dialog title={`Cancel ${which}`} open={confirms} onClose={() => setConfirms(false)}>
        <p>A cancelled task cannot be retried in this job, and the job can no longer succeed.</p>
        <DialogFooter onClose={() => setConfirms(false)}>
          <button type="button" className="danger" disabled={isBusy} onClick={cancel}>
            Cancel {which}
          </button>
        </DialogFooter>
      </Dialog>
    </span>
  );
}

/** Calls for one task after the other, and returns the messages of the calls that failed. */
async function eachOf(tasks: readonly number[], call: (task: number) => Promise<unknown>) {
  const troubles: string[] = [];
  // oxlint-disable-next-line no-await-in-loop -- a person has chosen them one by one, so they are few
  for (const task of tasks) await call(task).catch((error) => troubles.push(messageOf(error)));
  return troubles;
}
