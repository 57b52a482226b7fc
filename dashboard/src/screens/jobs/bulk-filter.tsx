// Confirms the cancel of all jobs that match a filter. A dry run counts the jobs. If they are few, the master
// acts only if the count is still the same. The count of a flood is never the same twice.

import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { bulkMs } from "../../../../src/protocol/endpoints.ts";
import { SkeinError, type BulkView } from "../../../../src/client/index.ts";
import { count, plural } from "../../../../src/text/format.ts";
import { useAccess } from "../../api/access.ts";
import { client } from "../../api/client.ts";
import { Dialog, DialogFooter } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";
import { failureOf } from "../actions/change-buttons.tsx";
import { sendWithKey } from "../actions/send-once.ts";
import { useSending } from "../actions/sending.ts";
import { Remarks } from "./remarks.tsx";
import { Tenants } from "./tenants.tsx";

/** Up to this many jobs, a person may have looked at each one. */
const fewMax = 100;
export const reason = "cancelled in the dashboard";
/** Filters that mean "all jobs". The master refuses an empty filter, because it may be an oversight. */
export const everything = {
  retry: "state:failed",
  release: "state:parked",
};

/** The master takes failed jobs only if the filter names them. Selecting all must do what ticking each one does. */
export const cancelFilter = (filter: string): string => `${filter} state:unfinished,failed`.trim();

export function CancelMatching(props: {
  readonly filter: string;
  readonly onClose: (begun: boolean) => void;
}) {
  const { filter, onClose } = props;
  const { mayOperate } = useAccess();
  const bulk = useCancel(cancelFilter(filter));
  const { plan, outcome, failure, differed, hasBegun } = bulk;
  const matched = plan?.matched;
  const close = () => onClose(hasBegun);
  return (
    <Dialog title="Cancel all matching jobs" open onClose={close}>
      {outcome ? (
        <Outcome outcome={outcome} />
      ) : (
        <>
          {differed === undefined ? null : <p role="alert">{differed}</p>}
          <p role="status">{matched === undefined ? "Counting …" : cancelQuestion(matched)}</p>
          <p className="dim">
            All {mayOperate ? "" : "your "}unfinished and failed jobs
            {filter === "" ? null : (
              <>
                {" "}
                that match <code>{filter}</code>
              </>
            )}
            {bulk.isExact ? "" : ", even if the count changes in the meantime"}
          </p>
          <Tenants jobs={plan?.items ?? []} />
          {plan?.note === undefined ? null : (
            <p className="dim">
              <Prose text={plan.note} />
            </p>
          )}
        </>
      )}
      <DialogFooter failure={failure} hasBegun={hasBegun} onClose={close}>
        {outcome ? null : (
          <button
            type="button"
            className="danger"
            disabled={bulk.isBusy || !matched}
            onClick={bulk.run}
          >
            {bulk.isBusy ? "Working …" : `Cancel ${plural(matched ?? 0, "job")}`}
          </button>
        )}
      </DialogFooter>
    </Dialog>
  );
}

export function cancelQuestion(jobs: number): string {
  return `Cancel ${plural(jobs, "job")}? Running tasks are stopped, and waiting tasks never start. If a started task has an undo, the undo then runs, and no undo is cancelled. A failed job stays failed, but bulk retries then skip it.`;
}

export function Outcome({ outcome }: { readonly outcome: BulkView }) {
  const failed = outcome.items.filter(({ ok }) => !ok);
  const { missedRows = 0 } = outcome;
  const isIncomplete = missedRows > 0;
  return (
    <>
      <p
        role={isIncomplete ? "alert" : "status"}
        className={isIncomplete ? "error-note" : undefined}
      >
        {count(outcome.done)} done, {count(failed.length + missedRows)} failed.{" "}
        <Prose text={outcome.note} />
      </p>
      <Remarks remarks={outcome.items} />
    </>
  );
}

function useCancel(filter: string) {
  const [differed, setDiffered] = useState<string>();
  const sending = useSending<BulkView | undefined>();
  const { outcome, isBusy, isInDoubt } = sending;
  const asked = useQuery({
    queryKey: ["bulk", filter],
    queryFn: () => client.cancelJobs({ filter, dryRun: true }),
    staleTime: Infinity,
    gcTime: 0,
    refetchOnWindowFocus: false,
  });
  const plan = asked.data;
  const isExact = (plan?.matched ?? 0) <= fewMax && differed === undefined;
  const cancel = async (key: string) => {
    // The cancel of a flood also takes the jobs that arrive while the dialog is open.
    const json = { filter, reason, ...(isExact && { expectedCount: plan?.matched ?? 0 }) };
    try {
      return await sendWithKey(key, "cancelJobs", { json, waitMs: bulkMs });
    } catch (error) {
      if (!(error instanceof SkeinError) || error.code !== "count_differs") throw error;
      setDiffered(error.message);
      await asked.refetch();
      return undefined;
    }
  };
  const failure = failureOf(sending) ?? (asked.error ? messageOf(asked.error) : undefined);
  const hasBegun = isBusy || isInDoubt || outcome !== undefined;
  const run = () => sending.send(cancel);
  return { plan, outcome, failure, differed, isExact, isBusy, hasBegun, run };
}
